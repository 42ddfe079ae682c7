# shellcheck shell=bash disable=SC2154
# Gives a build the modes that Git records. Those of a checkout depend on its owner's umask, and become part of the image,
# so the same commit would otherwise restart a service, or give it files that it cannot read.

# The largest context that is copied for this, in KiB. A copy of that size takes seconds.
context_kibibytes_max=524288

has_modes_of_umask() (
  cd -- "$1" && [ -n "$(git ls-files -z 2>/dev/null |
    xargs -0 sh -c 'ls -ld -- "$@"' sh 2>/dev/null | grep '^-' | grep -vE '^-(rw-r--r--|rwxr-xr-x)' | sed -n 1p)" ]
)

# Succeeds if .dockerignore excludes an entry of the current directory by its plain name, and without an exception.
is_plainly_ignored() {
  [ -f .dockerignore ] && [ -d "$1" ] && ! grep -qE '^![./]*[*?[]' .dockerignore && ! grep '^!' .dockerignore | grep -qF -e "$1" &&
    [ -z "$(git ls-files -- "$1" '*[!/].dockerignore' | sed -n 1p)" ] &&
    plain_text <.dockerignore | grep -xF -e "$1" -e "$1/" -e "/$1" -e "/$1/" -e "**/$1" -e "**/$1/" >/dev/null
}

# Usage: copy_context CONTEXT DIRECTORY
copy_context() (
  cd -- "$1" || exit
  entries=()
  shopt -s dotglob
  for entry in *; do is_plainly_ignored "$entry" || entries+=("./$entry"); done
  [ "$(du -sk "${entries[@]}" | awk '{ sum += $1 } END { printf "%.0f", sum }')" -le "$context_kibibytes_max" ] || exit
  mkdir "$2" && cp -RPp "${entries[@]}" "$2" && find "$2" -type d -exec chmod u=rwx,go=rx,g-s {} + || exit
  # chmod would follow a symbolic link, and a tracked file may have been deleted.
  git ls-files -z --recurse-submodules | while IFS= read -rd '' path; do
    [[ ! -f $path || -L $path ]] || printf '%s\0' "$2/$path"
  done | xargs -0 chmod u+rw,go=rX
)

# Usage: step_normalize_context - SERVICE CONTEXT
step_normalize_context() {
  local copy
  require_names "$2"
  [[ $3 != *$'\n'* ]] && has_modes_of_umask "$3" || return 0
  is_printed_line "      context: $3" || is_printed_line "$(printed_path context "$3")" || reject_plan "the path $3"
  copy=$scratch/context-$(printf %s "$3" | cksum | tr ' ' -)
  if [ ! -d "$copy" ] && ! copy_context "$3" "$copy" 2>/dev/null; then
    rm -rf "$copy" 2>/dev/null || true
    say "Warning: the image of $2 gets the file modes of your umask, because $3 is too large or not readable for a copy." \
      'List its large directories in .dockerignore, or check it out with the umask 022.'
    return
  fi
  [ -e "$scratch/contexts.yaml" ] || echo services: >"$scratch/contexts.yaml"
  echo "  '$2': { build: { context: $copy } }" >>"$scratch/contexts.yaml"
}
