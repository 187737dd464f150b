name: CI
on:
  push:
    branches: ['**']
  pull_request:
permissions:
  contents: read
jobs:
  ci:
    uses: ./.github/workflows/debian.yml
    with: {name: ci, debian: '12', run: .ci/run}
