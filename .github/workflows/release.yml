name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  draft:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          # The latest patch release, as in ci.yml. go.mod would select the first.
          go-version: "1.27"
          check-latest: true
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Check that the tag matches the release number
        run: grep -Fx "const release = \"${GITHUB_REF_NAME#v}\"" cmd/syncsh/version.go
      - run: make dist
      - name: Upload the packages to a draft release
        env:
          GH_TOKEN: ${{ github.token }}
        run: >-
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md."
          dist/*.tar.gz dist/*.zip dist/*.deb dist/*.whl dist/*.tgz dist/SHA256SUMS
