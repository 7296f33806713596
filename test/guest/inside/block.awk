# Prints the shell block of a Markdown file that contains `text`, and fails unless there is exactly one.
/^```/ {
  if (isShell && index(lines, text)) {
    printf "%s", lines
    count++
  }
  isShell = $0 == "```sh"
  lines = ""
  next
}
{ lines = lines $0 "\n" }
END { exit count != 1 }
