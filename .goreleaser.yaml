# Run through "make dist", which writes bin/share and bin/npm, and sets the variables used here.
version: 2
project_name: syncsh

snapshot:
  version_template: "{{ .Env.PACKAGE_VERSION }}"

# One build per target, because only whole builds can be skipped.
builds:
  - &build
    id: linux_amd64
    targets: [linux_amd64]
    skip: '{{ not (contains .Env.TARGETS "linux_amd64") }}'
    main: ./cmd/syncsh
    env: [CGO_ENABLED=0]
    flags: [-trimpath, "-pgo={{ .Env.PGO }}"]
    ldflags: ["{{ .Env.LDFLAGS }}"]
    mod_timestamp: "{{ .Env.SOURCE_DATE_EPOCH }}"
    hooks:
      post: go run ./contrib/wheel {{ .Env.PACKAGE_VERSION }} {{ .Os }}_{{ .Arch }} "{{ .Path }}" dist
  - <<: *build
    id: linux_arm64
    targets: [linux_arm64]
    skip: '{{ not (contains .Env.TARGETS "linux_arm64") }}'
  - <<: *build
    id: darwin_amd64
    targets: [darwin_amd64]
    skip: '{{ not (contains .Env.TARGETS "darwin_amd64") }}'
  - <<: *build
    id: darwin_arm64
    targets: [darwin_arm64]
    skip: '{{ not (contains .Env.TARGETS "darwin_arm64") }}'
  - <<: *build
    id: windows_amd64
    targets: [windows_amd64]
    skip: '{{ not (contains .Env.TARGETS "windows_amd64") }}'

archives:
  - wrap_in_directory: true
    formats: [tar.gz]
    format_overrides:
      - {goos: windows, formats: [zip]}
    builds_info: &root {owner: root, group: root}
    files:
      - {src: LICENSE, info: *root}
      - {src: contrib/archive-readme.txt, dst: README.md, info: *root}
      - {src: bin/share, dst: share, info: *root}

nfpms:
  - formats: [deb]
    file_name_template: "{{ .ConventionalFileName }}"
    maintainer: "{{ .Env.MAINTAINER }}"
    homepage: https://github.com/syncsh/syncsh
    license: Apache-2.0
    section: database
    description: |-
      replicated in-memory database whose transactions are Lua methods
      Write an object in Lua, and every node of a Raft cluster holds the same copy.
      One binary is the server, the command-line client and the REPL.
    contents:
      - {src: bin/share/man/man1/*, dst: /usr/share/man/man1}
      - {src: bin/share/bash-completion/completions/syncsh, dst: /usr/share/bash-completion/completions/syncsh}
      - {src: bin/share/zsh/site-functions/_syncsh, dst: /usr/share/zsh/vendor-completions/_syncsh}
      - {src: bin/share/fish/vendor_completions.d/syncsh.fish, dst: /usr/share/fish/vendor_completions.d/syncsh.fish}
      - {src: contrib/debian/copyright, dst: /usr/share/doc/syncsh/copyright}
      - {src: bin/share/doc/syncsh/, dst: /usr/share/doc/syncsh}
      - {src: bin/changelog.gz, dst: /usr/share/doc/syncsh/changelog.gz}
      - {src: contrib/debian/lintian-overrides, dst: /usr/share/lintian/overrides/syncsh}
      - {src: contrib/systemd/syncsh.service, dst: /lib/systemd/system/syncsh.service}
      - {src: contrib/systemd/syncsh.sysusers, dst: /usr/lib/sysusers.d/syncsh.conf}
      - {src: contrib/systemd/node.env, dst: /etc/syncsh/node.env, type: config|noreplace}
    scripts:
      postinstall: contrib/debian/postinst
      preremove: contrib/debian/prerm

checksum:
  name_template: SHA256SUMS
  extra_files:
    - glob: dist/*.whl
    - glob: bin/npm/*.tgz
