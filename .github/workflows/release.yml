# Publishes the binaries, the image and the chart of a tag: docs/develop/packaging.md#releases.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    uses: ./.github/workflows/test.yml

  # This job restores no cache, so the files depend only on the tagged commit and on freshly installed tools.
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      # The programs link the glibc of Debian 12. This image adds rustup and a C++ compiler to it.
      image: rust:1-bookworm
      options: --init
    outputs:
      version: ${{ steps.names.outputs.version }}
      registry: ${{ steps.names.outputs.registry }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Install Rust and security updates
        run: |
          # The checkout belongs to the runner's user, but the container runs as root.
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          rustup toolchain install
          # The shipped files contain this machine's OpenSSL, glibc and CA certificates.
          apt-get update -q
          DEBIAN_FRONTEND=noninteractive apt-get upgrade -q -y
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: "1.26"
          check-latest: true
          cache: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - name: Derive the version and the registry
        id: names
        run: |
          {
            echo "version=${GITHUB_REF_NAME#v}"
            # Image names must be in lower case.
            echo "registry=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
          } >> "$GITHUB_OUTPUT"
      - name: Build and pack
        env:
          VERSION: ${{ steps.names.outputs.version }}
          REGISTRY: ${{ steps.names.outputs.registry }}
        run: |
          cargo xtask package --arch amd64,arm64 --name "$REGISTRY/regraft:$VERSION"
          packed=$(dpkg-deb --field target/dist/regraft_*_amd64.deb Version)
          # Debian writes a pre-release with a tilde.
          if [[ ${packed//\~/-} != "$VERSION" ]]; then
            echo "::error::The files have version $packed, not $VERSION. The log above says why this build is not a release."
            exit 1
          fi
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: dist
          path: target/dist
          if-no-files-found: error
          retention-days: 7

  # Only this job may write, and it runs no code of the repository or its dependencies.
  # The runner's image provides skopeo, Helm and gh.
  publish:
    needs: [test, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write # creates the release
      packages: write # pushes the image and the chart
    env:
      VERSION: ${{ needs.package.outputs.version }}
      IMAGE: ${{ needs.package.outputs.registry }}/regraft:${{ needs.package.outputs.version }}
      CHARTS: oci://${{ needs.package.outputs.registry }}/charts
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - name: Check the files, and that the chart installs this image
        working-directory: dist
        run: |
          sha256sum --check SHA256SUMS
          helm template regraft "regraft-$VERSION.tgz" --set alongside.enabled=true | grep -F "image: \"$IMAGE\""
      - name: Push the image, then the chart
        env:
          TOKEN: ${{ secrets.GITHUB_TOKEN }}
        run: |
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          skopeo copy --all --preserve-digests "oci-archive:dist/regraft-$VERSION-linux.oci.tar" "docker://$IMAGE"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          helm push "dist/regraft-$VERSION.tgz" "$CHARTS"
      - name: Create the release
        env:
          GH_TOKEN: ${{ secrets.GITHUB_TOKEN }}
          GH_REPO: ${{ github.repository }}
        run: |
          cat > notes.md <<EOF
          Read the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md) before you upgrade.

          - Image for amd64 and arm64: \`$IMAGE\`
          - Helm chart: \`$CHARTS/regraft\`, version \`$VERSION\`
          - Binaries: the tarballs and Debian packages below. \`SHA256SUMS\` has their checksums.
          EOF
          flags=(--verify-tag --title "regraft $VERSION" --notes-file notes.md)
          if [[ $VERSION == *-* ]]; then
            flags+=(--prerelease)
          fi
          gh release create "$GITHUB_REF_NAME" "${flags[@]}" dist/*
