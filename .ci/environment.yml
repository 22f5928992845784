# The tools that .ci/run takes from conda-forge, because Debian lacks them or has old versions.
channels:
  - conda-forge
dependencies:
  - geckodriver=0.37.1
  - goreleaser=2.11.2
  - lua-language-server=3.17.1
  - mypy=2.3.0
  - nodejs=26
  - ruff=0.16.9
  - seaweedfs=4.18
