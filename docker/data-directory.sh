# Finds the agent's data directory without starting Node.js, where that is possible with certainty. compat-agent.sh
# sources this file, provides `default_directory`, `has_entries` and `print_sole_owner`, and asks the agent in all other
# cases. It follows src/agent/startup/data-directory/selection.ts.
#
# The agent cannot change the owner and drop root by itself, because Node.js loses every capability when it changes its
# user. It could then not open port 53 on the host's network after its start, as container DNS does, and its init process
# would remain root. Asking the agent before each start would start Node.js twice.

defaults_file=/portolan/defaults/data-dir.json

# Succeeds for an absolute path that needs no normalization.
is_plain_path() {
  case $1/ in *//* | */./* | */../*) return 1 ;; /?*) ;; *) return 1 ;; esac
}

# Fails only if a configuration cannot contain the key `data_dir`. A backslash could be an escape in that key.
may_set_directory() {
  case $1 in *[dD][iI][rR]* | *\\*) ;; *) return 1 ;; esac
}

# Succeeds if a line of a configuration may set `data_dir` to a mount other than the default directory.
may_name_mount() {
  case $1 in *[aA]_[dD][iI][rR]*/*) ;; *[aA]_[dD][iI][rR]*) return 0 ;; *) return 1 ;; esac
  while read -r _ _ _ _ target _; do
    case $target in / | "$default_directory") continue ;; esac
    # Only the part before an escaped character is compared.
    case $1 in *"${target%%\\*}"*) return 0 ;; esac
  done </proc/self/mountinfo
  return 1
}

# Succeeds if the function $1 does for a line of the configuration file $2. A pipe is left unread, and counts as a match.
file_matches() {
  [ -f "$2" ] && [ -r "$2" ] || return 0
  while read -r line || [ -n "$line" ]; do
    ! "$1" "$line" || return 0
  done <"$2"
  return 1
}

# Applies `file_matches` to a file, or to the files of a directory.
source_matches() {
  [ -d "$2" ] || { file_matches "$@"; return; }
  for file in "$2"/* "$2"/.*; do
    [ -d "$file" ] || [ ! -e "$file" ] || ! file_matches "$1" "$file" || return 0
  done
  return 1
}

# Applies one flag that has a value. Fails if the flag may override -data-dir.
apply_flag() {
  case $1 in
    data-dir)
      is_plain_path "$2" || return 1
      flag_directory=$2
      ;;
    hcl) ! may_set_directory "$2" ;;
    hcl-env)
      case $2 in
        PORTOLAN_LOCAL_CONFIG) ! may_set_directory "${PORTOLAN_LOCAL_CONFIG:-}" ;;
        CONSUL_LOCAL_CONFIG) ! may_set_directory "${CONSUL_LOCAL_CONFIG:-}" ;;
        *) return 1 ;;
      esac
      ;;
    config-file | config-dir)
      # The file with the default overrides all earlier files, but a server prefers a mounted directory that they name.
      if [ "$1=$2" = "config-file=$defaults_file" ]; then
        default_applies=true
      elif ! $default_applies; then
        ! source_matches may_name_mount "$2" || may_have_other_mount=true
      elif source_matches may_set_directory "$2"; then
        default_applies=false
      fi
      ;;
  esac
}

# Sets `flag_directory` to the value of -data-dir, and `default_applies` to whether no file overrides the default.
read_flags() {
  flag_directory='' default_applies=false may_have_other_mount=false
  while [ $# != 0 ]; do
    case $1 in -[a-z]* | --[a-z]*) ;; *) return 1 ;; esac
    flag=${1#-}
    flag=${flag#-}
    shift
    case $flag in
      h | help | print-data-dir*) return 1 ;;
      *=*) apply_flag "${flag%%=*}" "${flag#*=}" || return 1 ;;
      dev | server | bootstrap | ui | rejoin | registrator | enable-script-checks | enable-local-script-checks) ;;
      *)
        # The next word is this flag's value, unless the flag is another Boolean one.
        case ${1:--} in -*) return 1 ;; esac
        apply_flag "$flag" "$1" || return 1
        shift
        ;;
    esac
  done
}

# Succeeds unless a custom image or a mount has replaced the file with the default.
has_original_default() {
  content=''
  while read -r line; do content=$content$line; done <"$defaults_file"
  [ "$content" = "{\"data_dir\": \"$default_directory\"}" ]
}

# Sets `is_mounted` for the directory $1, and `default_source` to the source of the mount at the default directory.
read_mounts() {
  is_mounted=false default_source=''
  while read -r _ _ _ source target _; do
    case $1/ in "$target"/*) is_mounted=true ;; esac
    [ "$target" != "$default_directory" ] || default_source=$source
  done </proc/self/mountinfo
}

is_anonymous_volume() {
  volume=${1%/_data}
  volume=${volume##*/}
  case $volume in *[!0-9a-f]*) return 1 ;; esac
  [ ${#volume} = 64 ]
}

# Succeeds if the mounted directory $1 has no owner record, or the one of which this container has a copy.
is_own_mount() {
  [ -e "$1/owner.json" ] || return 0
  [ -f "$1/owner.json" ] && [ -f "$default_directory/owner.json" ] || return 1
  # The record is one line without a line break, for which `read` fails.
  ! read -r record <"$1/owner.json" && ! read -r copy <"$default_directory/owner.json" && [ "$record" = "$copy" ]
}

# Chooses between the default directory and a mounted /consul/data.
choose_directory() {
  mounted=${CONSUL_DATA_DIR:-/consul/data}
  is_plain_path "$mounted" || return 1
  read_mounts "$mounted"
  directory=$default_directory
  $is_mounted || $may_have_other_mount || return 0
  [ -n "$default_source" ] && [ -r "$default_directory" ] && [ -x "$default_directory" ] || return 1
  is_anonymous_volume "$default_source" && ! has_entries "$default_directory" owner.json || return 0
  $is_mounted || return 1

  directory=$mounted
  [ -d "$mounted" ] && [ -w "$mounted" ] && [ ! -e "$mounted/abandoned.json" ] || return 1
  [ ! -e "$mounted/node-id" ] || [ -w "$mounted/node-id" ] || return 1
  is_own_mount "$mounted" && return 0
  # The choice depends on the node's name. It does not matter if both directories already belong to the agent's user.
  owner=$(print_sole_owner "$mounted" "$default_directory") || return 1
  [ "${owner%:*}" != 0 ] && [ "${CONSUL_UID:-${owner%:*}}" = "${owner%:*}" ]
}

# Prints the directory for the agent's flags. Fails if the agent must decide, which includes the data of a Consul server.
print_directory() {
  read_flags "$@" || return 1
  if [ -n "$flag_directory" ]; then
    directory=$flag_directory
  else
    $default_applies && has_original_default && choose_directory || return 1
  fi
  [ -d "$directory" ] || [ ! -e "$directory" ] || return 1
  [ ! -e "$directory/raft/raft.db" ] && [ ! -e "$directory/raft/wal" ] && printf '%s\n' "$directory"
}
