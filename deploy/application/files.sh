# shellcheck shell=bash disable=SC2154,SC2016
# The steps that copy a project's read-only files to the hosts. Each copy is named by its digest, and is in the directory
# portolan-files/PROJECT of Docker's data. A container of the agent's image writes it, so the SSH user need not be root.

# The parts of the current directory that are omitted, because they are data or are covered by another mount.
omitted=()
# A copy can have the modes of another umask. The entries that the first of these may read are then readable by the second.
# Each is "user", "group" or "all".
old_readers='' new_readers=''

# The workstation has the programs of GNU or of BSD.
choose_file_programs() {
  if command -v sha256sum >/dev/null; then sha256=(sha256sum); else sha256=(shasum -a 256); fi
  if stat -c %a / >/dev/null 2>&1; then
    print_modes=(stat -L -c '%a %u %g %n') print_sizes=(stat -L -c %s)
  else
    print_modes=(stat -L -f '%Lp %u %g %N') print_sizes=(stat -L -f %z)
  fi
}

literal_pattern() { printf '%s\n' "$1" | sed 's/[][*?\\]/\\&/g'; }

# Usage: find_entries FIND_EXPRESSION...
find_entries() {
  local part pruned=()
  for part in ${omitted[@]+"${omitted[@]}"}; do pruned+=(-path "./$(literal_pattern "$part")" -prune -o); done
  find . ${pruned[@]+"${pruned[@]}"} "$@"
}

# Searches a file or a directory. Usage: find_in PATH FIND_EXPRESSION...
find_in() (if [ -d "$1" ]; then cd -- "$1" && find_entries "${@:2}"; else find -H "$@"; fi)

# Prints who may read a new file of this checkout, which may have been made with another umask than the present one.
usual_readers() {
  local mode
  mode=$("${print_modes[@]}" "${first_file:-}" 2>/dev/null) || mode=644
  mode=$((8#${mode%% *} & ~8#$(umask)))
  if ((mode & 8#004)); then echo all; elif ((mode & 8#040)); then echo group; else echo user; fi
}

# Reduces the lines of print_modes to what matters in a read-only mount. Write permissions of others depend on the umask,
# and the user's own IDs on the workstation. An owner matters only if others cannot read the file.
normalize_modes() {
  awk -v user="$(id -u)" -v group="$(id -g)" -v old="$old_readers" -v new="$new_readers" '
    function read_only(digit) { return digit % 4 >= 2 ? digit - 2 : digit }
    {
      by_user = int($1 / 100) % 10; by_group = read_only(int($1 / 10) % 10); by_others = read_only($1 % 10)
      if (new != "" && old == (by_others >= 4 ? "all" : by_group >= 4 ? "group" : "user")) {
        by_group = new == "user" ? 0 : read_only(by_user); by_others = new == "all" ? read_only(by_user) : 0
      }
      owner = (by_others < 4 && $2 != user ? $2 : "") ":" (by_others < by_group && $3 != group ? $3 : "")
      print by_user by_group by_others, owner, substr($0, length($1 $2 $3) + 4)
    }'
}

# Prints the names, modes and contents of a file or a directory. A symbolic link within a directory stays a link.
print_manifest() (
  export LC_ALL=C
  if [ -d "$1" ]; then
    cd -- "$1" &&
      find_entries ! -type l -exec "${print_modes[@]}" {} + | normalize_modes | sort &&
      find_entries -type f -exec "${sha256[@]}" {} + | sort &&
      find_entries -type l -exec sh -c 'for link; do printf "%s -> %s\n" "$link" "$(readlink "$link")"; done' sh {} + | sort
  else
    "${print_modes[@]}" "$1" | normalize_modes | cut -d ' ' -f 1,2 && "${sha256[@]}" <"$1"
  fi
)

digest_of() { print_manifest "$1" | "${sha256[@]}" | cut -c 1-32; }

# The section also has the digests that the path would have with other umasks, from the widest to the narrowest.
# Usage: step_describe_file - INDEX PATH MEBIBYTES_MAX ENTRIES_MAX [OMITTED_PART...]
step_describe_file() {
  local path=$3 sha256 print_modes print_sizes entries special bytes digest state variants=''
  local omitted=("${@:6}") old_readers new_readers=''
  local remedy='Put it into the image, or onto the hosts and mount it by its absolute path.'
  require_mounted_path "$path"
  require_numbers "$4" "$5"
  choose_file_programs
  old_readers=$(usual_readers)
  [ -e "$path" ] || die "the Compose file mounts $path, which does not exist. Create it, or correct the path."
  # `head` ends the search early, so that a huge directory is refused at once.
  entries=$({ find_in "$path" -print 2>/dev/null || true; } | head -n "$(($5 + 1))" | wc -l)
  [ "$entries" -le "$5" ] || die "$path has more than $5 files, which is the limit for a copy. $remedy"
  special=$(find_in "$path" \( ! -type f ! -type d ! -type l -o -name $'*\n*' \) -print) || die "cannot read $path"
  [[ $special != ./* ]] || special=$path${special#.}
  [ -z "$special" ] ||
    die "cannot copy ${special%%$'\n'*}, because it is a socket, a pipe or a device, or has a line break in its name. $remedy"
  bytes=$(find_in "$path" -type f -exec "${print_sizes[@]}" {} + | awk '{ sum += $1 } END { printf "%.0f", sum }')
  [ "$bytes" -le $(($4 * 1024 * 1024)) ] || die "$path is larger than $4 MiB, which is the limit for a copy. $remedy"
  digest=$(digest_of "$path") || die "cannot read $path"
  state=$(git_state "$path" "${@:6}")
  for new_readers in all group user; do
    if [ "$new_readers" = "$old_readers" ]; then variants+=" $digest"; else variants+=" $(digest_of "$path")"; fi
    [[ $state == tracked || $new_readers != "$old_readers" ]] || break
  done
  section "file $2 $digest $bytes $state$variants"
}

# Usage: run_file_helper HOST AGENT_IMAGE MOUNT_OPTION ARGUMENT...
run_file_helper() {
  run_helper "$1" --interactive --network none --security-opt label=disable \
    --cap-add CHOWN --cap-add FOWNER --cap-add DAC_OVERRIDE "$3" "$2" -- "${@:4}"
}

# Prints no section if the host cannot list the copies. Usage: step_list_copies HOST AGENT_IMAGE
step_list_copies() {
  local root names
  root=$(docker_directory "$1" 2>/dev/null) || return 0
  if names=$(run_file_helper "$1" "$2" "--mount=type=bind,source=$root/portolan-files/$project,target=/files" ls /files 2>&1); then
    section "copies $1" "$root"$'\n'"$(grep -E '^[0-9a-f]{32}(\.[[:alnum:]]+)?$' <<<"$names" || true)"
  elif [[ $names == *'does not exist'* || $names == *'no such file or directory'* ]]; then
    section "copies $1" "$root"
  fi
}

# The last word confirms that the archive is complete, and has the content that was planned. Usage: print_archive PATH DIGEST
print_archive() {
  local sha256 print_modes print_sizes kind=file part anchor=./ exclusions=()
  choose_file_programs
  # The tar of BSD ignores a leading dot, and would exclude that name in every directory.
  [[ $(tar --version 2>&1) != bsdtar* ]] || anchor=^
  for part in ${omitted[@]+"${omitted[@]}"}; do exclusions+=("--exclude=$anchor$(literal_pattern "$part")"); done
  # Without this variable, the tar of macOS adds a file for the attributes of each file.
  if [ -d "$1" ]; then
    kind=tree
    COPYFILE_DISABLE=1 tar -cf - ${exclusions[@]+"${exclusions[@]}"} -C "$1" . || return
  else
    COPYFILE_DISABLE=1 tar -chf - -C "${1%/*}/" "./${1##*/}" || return
  fi
  [ "$(digest_of "$1")" = "$2" ] || die "$1 has changed since the plan was made. Run the command again."
  printf 'complete %s' "$kind"
}

# Usage: step_copy_file HOST AGENT_IMAGE DIRECTORY DIGEST PATH [OMITTED_PART...]
step_copy_file() {
  local omitted=("${@:6}") old_readers new_readers sha256 print_modes print_sizes
  stop_if_interrupted
  require_lock
  require_mounted_path "$5"
  say "$1: copying $5"
  choose_file_programs
  old_readers=$(usual_readers)
  for new_readers in '' all group user; do [ "$(digest_of "$5")" != "$4" ] || break; done
  print_archive "$5" "$4" | run_file_helper "$1" "$2" "--volume=${3%/*}:/files" \
    sh -c "$(cat "$repository/deploy/application/receive-file.sh")" sh "${3##*/}" "$4" "$old_readers" "$new_readers" ||
    die "cannot copy $5 to $1"
}

# Docker cannot create a mount point within a read-only mount. The path of a directory ends with a slash.
# Usage: step_create_mount_points HOST AGENT_IMAGE DIRECTORY PATH...
step_create_mount_points() {
  run_file_helper "$1" "$2" "--volume=$3:/files" sh -ec 'cd /files
    for path; do [ -e "${path%/}" ] || [ -L "${path%/}" ] || { mkdir -p "${path%/*}" && touch "$path"; }; done' sh "${@:4}" ||
    say "Warning: the mount points within the copies on $1 were not created."
}

# The plan knows only the containers of Compose. A failure leaves the copies to the next deployment.
# Usage: step_remove_copies HOST AGENT_IMAGE DIRECTORY NAME...
step_remove_copies() {
  local sources name unused=() failure="Warning: $1 keeps the unused copies in $3."
  sources=$(on "$1" ps --all --no-trunc --format '{{.Mounts}}') || { say "$failure" && return; }
  for name in "${@:4}"; do [[ $sources == *"/portolan-files/${3##*/}/$name"* ]] || unused+=("$name"); done
  [ ${#unused[@]} != 0 ] || return 0
  require_lock
  # The rename comes first, so that an interruption leaves no part of a copy under its digest.
  run_file_helper "$1" "$2" "--volume=${3%/*}:/files" sh -ec 'cd "/files/$0"
    for name; do unused=$(mktemp -d "${name%.*}.XXXXXX"); mv "$name" "$unused"; rm -rf "$unused"; done
    rmdir --ignore-fail-on-non-empty "$PWD"' "${3##*/}" "${unused[@]}" || say "$failure"
}
