# Keeps this folder out of the repository's workspace.
allowBuilds:
  esbuild: false
engineStrict: true
