# Attaches the archives, packages, images and the chart, with their checksums, to the run. It publishes nothing.
name: Release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  other_release:
    uses: ./.github/workflows/debian.yml
    with:
      name: other_release
      debian: '12'
      run: sh deploy/test.sh --only other_release
  release:
    needs: other_release
    uses: ./.github/workflows/debian.yml
    with:
      name: release
      debian: '12'
      run: sh deploy/packages.sh image && BUILDAH_ISOLATION=chroot sh deploy/release.sh --tag "$GITHUB_REF_NAME"
