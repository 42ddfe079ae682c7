# Computes the agent's heap limit before Node.js starts. Otherwise the agent starts Node.js a second time to apply it.
# portolan.sh sources this file. It follows src/platform/runtime/memory-limits.ts and cgroup-memory.ts.
#
# Node.js's option --max-old-space-size-percentage cannot replace this file. With cgroup v1, it takes a memory reservation,
# as in the ECS task definitions, for the limit. The agent would have to start Node.js again to correct that, and with a
# reservation of 6 MB, it runs out of memory first. Recent kernels ignore such reservations, so they do not show this.

# Lowers `available` to a limit in bytes. Other values, such as "max", have no effect.
apply_limit() {
  case $1 in '' | 0 | *[!0-9]*) return ;; esac
  [ "$1" -ge "$available" ] || available=$1
}

apply_limit_file() {
  [ -r "$1" ] && read -r value <"$1" && apply_limit "$value"
}

# Sets `version` to that of the cgroup memory controller, and `group` to the path of this process's group.
find_group() {
  version='' group=''
  while IFS=: read -r hierarchy controllers path; do
    case $hierarchy:,$controllers, in
      *,memory,*) version=1 group=$path ;;
      0:,,) [ "$version" = 1 ] || version=2 group=$path ;;
    esac
  done </proc/self/cgroup
}

# Succeeds if the hierarchy is mounted at `mount_point`, where Node.js also looks. Sets `root` to the group at that place.
find_mount() {
  last_target=''
  while read -r _ _ _ source target details; do
    case "$version $details," in
      2*' - cgroup2 '* | 1*' - cgroup '*[\ ,]memory,*) root=$source last_target=$target ;;
    esac
  done </proc/self/mountinfo
  [ "$last_target" = "$mount_point" ]
}

# Sets `available` to the memory that the process may use. Fails if a parent group has the lowest limit. V8 does not see
# that limit, so only the running agent can tell whether V8's default fits.
find_available_memory() {
  [ -r /proc/meminfo ] && [ -r /proc/self/cgroup ] || return 1
  read -r name kibibytes _ </proc/meminfo
  [ "$name" = MemTotal: ] || return 1
  available=$((kibibytes * 1024))

  find_group
  case $version in
    1) mount_point=/sys/fs/cgroup/memory limit_files=memory.limit_in_bytes ;;
    2) mount_point=/sys/fs/cgroup limit_files='memory.max memory.high' ;;
    *) return 1 ;;
  esac
  find_mount || return 1
  root=${root%/}
  case $group/ in "$root/"*) ;; *) return 1 ;; esac
  directory=$mount_point${group#"$root"}
  directory=${directory%/}

  for name in $limit_files; do apply_limit_file "$directory/$name"; done
  own_limit=$available
  if [ "$version" = 1 ] && [ -r "$directory/memory.stat" ]; then
    # Bash would read the file again for each line, while its counters change.
    hierarchical=$(sed -n 's/^hierarchical_memory_limit //p' "$directory/memory.stat") || return 1
    apply_limit "$hierarchical"
  fi
  while [ "$directory" != "$mount_point" ]; do
    directory=${directory%/*}
    for name in $limit_files; do apply_limit_file "$directory/$name"; done
  done
  [ "$available" = "$own_limit" ]
}

# Prints the option for Node.js. Fails if the agent must decide.
print_heap_option() {
  case ${NODE_OPTIONS:-} in *max[-_]*[-_]size*) return 1 ;; esac
  find_available_memory || return 1
  mebibytes=$((available * 95 / 100 / 1048576 - 64))
  # V8's default is never much lower than this, and the agent keeps it with so little memory.
  [ "$mebibytes" -gt 260 ] || return 1
  echo "--max-old-space-size=$mebibytes"
}
