# Attaches the archives, packages, images and the chart, with their checksums, to the run. It publishes nothing.
name: Release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  release:
    uses: ./.github/workflows/debian.yml
    with:
      name: release
      debian: '12'
      run: sh deploy/packages.sh image && BUILDAH_ISOLATION=chroot sh deploy/release.sh --tag "$GITHUB_REF_NAME"
