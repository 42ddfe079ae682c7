#!/bin/sh
# Downloads the programs of the tools suite from conda-forge into .cache/tools, without installing them. The versions
# must match docs/reference/compatibility.md. Traefik and Vault are shared with the interop suite, whose script
# downloads them. The script is idempotent and requires micromamba.
set -eu

packages='nomad=1.11.3 prometheus=2.34.0 terraform=1.15.5 terraform-provider-consul=2.23.0'
root=$(cd "$(dirname "$0")/../../.." && pwd)
tools=$root/.cache/tools

if ! command -v micromamba >/dev/null 2>&1; then
  echo 'tools tests: micromamba is required to download the programs from conda-forge.' >&2
  exit 1
fi
sh "$root/test/interop/support/install.sh" >/dev/null
[ "$(cat "$tools/stamp" 2>/dev/null)" != "$packages" ] || exit 0

rm -rf "$tools"
# shellcheck disable=SC2086
micromamba create --quiet --yes --root-prefix "$tools/mamba" --prefix "$tools/programs" --override-channels \
  --channel conda-forge $packages >&2
rm -rf "$tools/mamba"
echo "$packages" >"$tools/stamp"
