# Turns the output of `docker compose config` into a file from which Compose reads the same project. Two things differ:
#
# - Compose doubles a dollar sign in a key, but interpolates only values.
# - It omits the services of inactive profiles, but keeps the optional dependencies on them.

function key_of(line) {
  sub(/^ */, "", line)
  sub(/:( .*)?$/, "", line)
  return line
}

{
  match($0, /^ */)
  indent = RLENGTH
  lines[NR] = $0
}
# The lines below a value that are indented further continue that value.
text_indent && (indent >= text_indent || indent == length($0)) { next }
{ text_indent = /^ *- [a-z_]+: / ? indent + 3 : /:$/ && !/: |^ *- ['"]/ ? 0 : indent + 1 }

/^ *[^ '"-][^ ]*\$\$[^ ]*:( |$)/ {
  key = substr($0, 1, index($0 " ", ": ") - 1)
  value = substr($0, length(key) + 1)
  gsub(/\$\$/, "$", key)
  lines[NR] = key value
}

indent == 0 { in_services = $0 == "services:" }
in_services && indent == 0 { services_line = NR }
in_services && indent == 2 { is_defined[key_of($0)] = 1 }
in_services && indent == 4 { in_dependencies = $0 == "    depends_on:" }
in_services && indent == 6 && in_dependencies { is_needed[key_of($0)] = 1 }

END {
  for (number = 1; number <= NR; number++) {
    print lines[number]
    if (number != services_line) continue
    for (name in is_needed) if (!(name in is_defined)) print "  " name ": { image: none, profiles: [portolan-inactive] }"
  }
}
