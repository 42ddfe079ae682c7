# shellcheck shell=bash
# Gives a build the modes that Git records. Those of a checkout depend on its owner's umask, and become part of the image,
# so the same commit would otherwise restart a service, or give it files that it cannot read. The files of macOS's Finder
# are omitted for the same reason.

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

# Sets `entries` to the parts of the current directory that a build may read.
select_entries() {
  local entry
  entries=()
  shopt -s dotglob
  for entry in *; do is_plainly_ignored "$entry" || entries+=("./$entry"); done
}

has_finder_files() (
  cd -- "$1" 2>/dev/null || exit
  if [ -f .dockerignore ] && plain_text <.dockerignore | grep -xF '**/.DS_Store' >/dev/null; then exit 1; fi
  select_entries
  [ -n "$(find "${entries[@]}" -type f -name .DS_Store 2>/dev/null | sed -n 1p)" ]
)

# Usage: copy_context CONTEXT DIRECTORY
copy_context() (
  cd -- "$1" && select_entries || exit
  [ "$(du -sk "${entries[@]}" | awk '{ sum += $1 } END { printf "%.0f", sum }')" -le "$context_kibibytes_max" ] || exit
  mkdir "$2" && cp -RPp "${entries[@]}" "$2" || exit
  # Only root could delete files in a read-only directory.
  find "$2" -type d ! -perm -200 -exec chmod u+w {} + || exit
  if has_modes_of_umask .; then apply_modes_of_git "$2" || exit; fi
  find "$2" -type f -name .DS_Store -exec rm -f {} +
)

# Usage: apply_modes_of_git COPY_OF_CURRENT_DIRECTORY
apply_modes_of_git() {
  find "$1" -type d -exec chmod u=rwx,go=rx,g-s {} + || return
  # chmod would follow a symbolic link, and a tracked file may have been deleted.
  git ls-files -z --recurse-submodules | while IFS= read -rd '' path; do
    [[ ! -f $path || -L $path ]] || printf '%s\0' "$1/$path"
  done | xargs -0 chmod u+rw,go=rX
}

# Succeeds if the checkout gives an image with its present modes. A failed build only shows that it does not.
# Usage: checkout_gives_image SERVICE HOST IMAGE ID
checkout_gives_image() {
  local build_host=$2 override=''
  [[ " ${reachable[*]} " == *" $2 "* && $2 != *' '* && $3 != -* ]] || reject_plan "the image $3 on $2"
  say "$2: checking whether your checkout gives the running image of $1"
  (compose_on "$2" --progress quiet build "$1") >/dev/null 2>&1 &&
    [ "$(on "$2" image inspect --format '{{.Id}}' "$3")" = "$4" ]
}

# A store must not restart for other modes alone, so the last three arguments name the image that it runs.
# Usage: step_normalize_context - SERVICE CONTEXT [HOST IMAGE ID]
step_normalize_context() {
  local copy difference remedy sha256 print_modes print_sizes
  require_names "$2"
  [[ $3 != *$'\n'* ]] || return 0
  warn_of_foreign_checkout "$3"
  if has_modes_of_umask "$3"; then
    difference='the file modes of your umask'
    remedy='List its large directories in .dockerignore, or check it out with the umask 022.'
  elif has_finder_files "$3"; then
    difference="the Finder's .DS_Store files" remedy='Add the line **/.DS_Store to .dockerignore.'
  else
    return 0
  fi
  is_printed_line "      context: $3" || is_printed_line "$(printed_path context "$3")" || reject_plan "the path $3"
  if [ $# = 6 ] && checkout_gives_image "$2" "${@:4}"; then return; fi
  warn_of_drive_modes "$3"
  choose_file_programs
  copy=$scratch/context-$(printf %s "$3" | "${sha256[@]}" | cut -c 1-32)
  if [ ! -d "$copy" ] && ! copy_context "$3" "$copy" 2>/dev/null; then
    rm -rf "$copy" 2>/dev/null || true
    say "Warning: the image of $2 gets $difference, because $3 is too large or not readable for a copy. $remedy"
    return
  fi
  [ -e "$scratch/contexts.yaml" ] || echo services: >"$scratch/contexts.yaml"
  echo "  '$2': { build: { context: $copy } }" >>"$scratch/contexts.yaml"
}
