# Runs one of our scripts as root on a bare Debian. The other workflows call this one.
name: Debian
on:
  workflow_call:
    inputs:
      name: {type: string, required: true, description: Of the cache and the artifacts.}
      debian: {type: string, required: true, description: The release.}
      run: {type: string, required: true, description: The commands.}
      conda: {type: boolean, default: false, description: Whether tests install programs from conda-forge.}
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-latest
    container:
      image: debian:${{ inputs.debian }}
      # Tests create namespaces and mounts, and need a real file system and a process 1 that waits for orphans.
      options: --privileged --init --shm-size=2g --volume=/tmp --volume=/var/tmp --volume=/var/lib/containers
    env:
      CCACHE_DEPEND: 1 # a miss then does not run the preprocessor twice
    steps:
      - name: Install what the checkout needs
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates git zstd libatomic1 # the last is for Node.js
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the linters and the upgrade tests need earlier commits
          persist-credentials: false
      - if: github.ref_type != 'tag'
        uses: actions/cache@v4
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/conuredb
          key: ${{ inputs.name }}-${{ inputs.debian }}-${{ github.sha }}
          restore-keys: ${{ inputs.name }}-${{ inputs.debian }}-
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - if: inputs.conda
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: ${{ inputs.run }}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: ${{ inputs.name }}-${{ inputs.debian }}
          path: |
            build/meson-logs
            build-sanitize/meson-logs
            build-threads/meson-logs
            build-fuzz/meson-logs
            build-release
