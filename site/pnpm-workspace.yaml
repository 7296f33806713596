# Keeps this folder out of the repository's workspace.
ignoredBuiltDependencies:
  - esbuild
engineStrict: true
