# See docs/development/releasing.md.
name: Release

on:
  push:
    tags: ["v[0-9]*", "[0-9]*"]

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

defaults:
  run:
    shell: bash

jobs:
  version:
    name: Check the version
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      version: ${{ steps.check.outputs.version }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Compare the tag with Cargo.toml and CHANGELOG.md
        id: check
        run: |
          version=$(deploy/release --version)
          if [[ ${GITHUB_REF_NAME#v} != "$version" ]]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but Cargo.toml has $version. Change either to match."
            exit 1
          fi
          if ! grep -q -x -F "## $version" CHANGELOG.md; then
            echo "::error::CHANGELOG.md has no release notes for $version. Add the section \"## $version\"."
            exit 1
          fi
          echo "version=$version" >>"$GITHUB_OUTPUT"

  test:
    name: CI
    needs: version
    uses: ./.github/workflows/ci.yml

  build:
    name: Build for ${{ matrix.arch }}
    needs: version
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build the tarball, the packages and the images
        run: |
          .github/in-debian sh -ec '
            apt-get update -q
            apt-get install -q -y --no-install-recommends buildah busybox debhelper
            deploy/release tarball debs images --portable'
      - name: Check that the agent image is under 25 MB
        run: |
          # The archive is not compressed.
          bytes=$(stat --format %s target/deploy/vigilmon-agent-*-image-*.tar)
          if ((bytes >= 25000000)); then
            echo "::error::The agent image has $bytes bytes. Reduce it to less than 25 MB."
            exit 1
          fi
      - name: Verify an outage with the binaries of the tarball and the packages
        run: |
          sudo apt-get update -q
          sudo apt-get install -q -y --no-install-recommends busybox iproute2 jq
          mkdir "$RUNNER_TEMP"/{tarball,debs}
          tar -x -f target/deploy/vigilmon-*-linux-*.tar.gz -C "$RUNNER_TEMP/tarball" --strip-components 1
          deploy/smoke-test "$RUNNER_TEMP/tarball/bin"
          for deb in target/deploy/*.deb; do dpkg-deb --extract "$deb" "$RUNNER_TEMP/debs"; done
          deploy/smoke-test "$RUNNER_TEMP/debs/usr/bin"
      - name: Verify an outage with the binaries of the images
        env:
          VERSION: ${{ needs.version.outputs.version }}
        run: |
          for name in vigilmon vigilmon-agent; do
            docker load --input "target/deploy/$name-$VERSION"-image-*.tar
            container=$(docker create --pull never "$name:$VERSION")
            docker cp "$container:/usr/local/bin/." "$RUNNER_TEMP/images"
          done
          deploy/smoke-test "$RUNNER_TEMP/images"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          path: target/deploy/vigilmon*
          if-no-files-found: error
          retention-days: 7

  publish:
    name: Publish
    needs: [version, test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write # to create the release
    env:
      VERSION: ${{ needs.version.outputs.version }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: target/deploy
          merge-multiple: true
      - name: Package the chart and write the checksums of all artifacts
        env:
          NAMESPACE: ${{ vars.IMAGE_NAMESPACE }}
        run: deploy/release chart ${NAMESPACE:+--images "$NAMESPACE"}
      - name: Push the images, if a registry is configured
        if: vars.IMAGE_NAMESPACE != ''
        env:
          NAMESPACE: ${{ vars.IMAGE_NAMESPACE }}
          REGISTRY_USERNAME: ${{ vars.REGISTRY_USERNAME }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          docker login "${NAMESPACE%%/*}" --username "$REGISTRY_USERNAME" --password-stdin <<<"$REGISTRY_PASSWORD"
          for name in vigilmon vigilmon-agent; do
            image=$NAMESPACE/$name
            for arch in amd64 arm64; do
              docker load --input "target/deploy/$name-$VERSION-image-$arch.tar"
              docker tag "$name:$VERSION" "$image:$VERSION-$arch"
              docker push "$image:$VERSION-$arch"
            done
            tags=(--tag "$image:$VERSION")
            [[ $VERSION == *-* ]] || tags+=(--tag "$image:latest")
            docker buildx imagetools create "${tags[@]}" "$image:$VERSION"-{amd64,arm64}
          done
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          options=(--verify-tag --title "Vigilmon $VERSION" --notes-file -)
          [[ $VERSION != *-* ]] || options+=(--prerelease)
          awk -v heading="## $VERSION" '/^## / { found = $0 == heading; next } found' CHANGELOG.md |
            gh release create "$GITHUB_REF_NAME" "${options[@]}" target/deploy/*
