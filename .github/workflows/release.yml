# Builds the files of a release for a tag such as v0.5.0, and attaches them to a draft of that release.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - name: The tag names the version, and the changelog has its section
        run: |
          version=${GITHUB_REF_NAME#v}
          grep -Fx "version = \"$version\"" Cargo.toml
          grep -Fx "## $version" CHANGELOG.md
          awk -v heading="## $version" '/^## / { is_ours = $0 == heading; next } is_ours' CHANGELOG.md |
            sed "s|](docs/|]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/|g" >"$RUNNER_TEMP/notes.md"
      - name: Install the tools of deploy/release
        run: |
          rustup toolchain install 1.100 --profile minimal --target x86_64-unknown-linux-gnu,aarch64-unknown-linux-gnu
          rustup default 1.100
          sudo apt-get update
          sudo apt-get install -y rpm jq
          python3 -m venv "$RUNNER_TEMP/zig"
          "$RUNNER_TEMP/zig/bin/pip" install cargo-zigbuild==0.24.1 ziglang==0.15.2
          echo "$RUNNER_TEMP/zig/bin" >>"$GITHUB_PATH"
      # The runner has helm and docker.
      - run: deploy/release --image "$RUNNER_TEMP/files"
        env: { CONTAINER_ENGINE: docker }
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            ${{ runner.temp }}/files
            ${{ runner.temp }}/notes.md
          if-no-files-found: error

  # Only this job may write, and it runs no code of a dependency.
  attach:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with: { name: release }
      - run: sha256sum --check SHA256SUMS
        working-directory: files
      - run: gh release create "$GITHUB_REF_NAME" files/* --draft --verify-tag --title "understudy ${GITHUB_REF_NAME#v}" --notes-file notes.md
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
