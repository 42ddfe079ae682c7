#!/bin/sh
# Installs cfn-lint, botocore and ShellCheck from conda-forge into .cache/ecs-validators, and prints the directory of
# their programs. cfn-lint contains the CloudFormation resource schemas, and botocore contains the model of the ECS API.
# The script is idempotent and requires micromamba.
set -eu
folder=$(realpath -m "$(dirname "$0")/../../../.cache/ecs-validators")
# The programs contain their absolute path, so a folder that has moved is installed again.
stamp="$folder $(cksum <"$0")"
if [ "$(cat "$folder/stamp" 2>/dev/null)" != "$stamp" ]; then
  command -v micromamba >/dev/null || { echo 'micromamba is required to install the validators' >&2; exit 1; }
  rm -rf "$folder"
  micromamba create --quiet --yes --no-pyc --root-prefix "$folder/packages" --prefix "$folder/env" --override-channels \
    --channel conda-forge 'python=3.13' 'cfn-lint=1.47' 'botocore=1' 'shellcheck=0.11' >&2
  rm -rf "$folder/packages"
  echo "$stamp" >"$folder/stamp"
fi
echo "$folder/env/bin"
