# Runs the parts of .ci/run in parallel. test_run compares them with tests/support/run/parts.py.
name: CI
on:
  push:
    branches: ['**']
  pull_request:
permissions:
  contents: read
jobs:
  lint:
    uses: ./.github/workflows/debian.yml
    with:
      name: lint
      debian: '12'
      run: sh deploy/test.sh --only lint
  part:
    needs: lint
    strategy:
      fail-fast: false
      matrix:
        part: [unit_sanitized, search, system, console]
    uses: ./.github/workflows/debian.yml
    with:
      name: ${{ matrix.part }}
      debian: '12'
      run: sh deploy/packages.sh ccache && sh deploy/test.sh --only ${{ matrix.part }}
