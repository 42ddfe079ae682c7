# The policy of Traefik. Only its KV provider needs the rule for keys.
node_prefix ""       { policy = "read" }
service_prefix ""    { policy = "read" }
key_prefix "traefik" { policy = "read" }
