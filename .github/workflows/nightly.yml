name: Nightly
on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        debian: ['12', '13']
        # test_run compares this list with tests/support/run/parts.py.
        part: [lint, unit_sanitized, search, system, console, quick, other_release, faults, firefox, load, bench, breadth, models,
               memtable, mutants, analyzer, fuzzers, threads, sanitizers, scripts, programs, packages, kernels]
    uses: ./.github/workflows/debian.yml
    with:
      name: ${{ matrix.part }}
      debian: ${{ matrix.debian }}
      run: sh deploy/test.sh --only ${{ matrix.part }}
      conda: ${{ matrix.part == 'firefox' || matrix.part == 'programs' || matrix.part == 'packages' }}
