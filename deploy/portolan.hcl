# Configures the agent. Install this file as /etc/portolan/config/portolan.hcl. The keys are the same as in Consul, and
# `portolan validate` checks the directory.

data_dir = "/var/lib/portolan"

# The cluster members to join, as IP addresses, DNS names or a cloud auto-join query.
retry_join = ["consul-1.example.com", "consul-2.example.com", "consul-3.example.com"]
# retry_join = ["provider=aws tag_key=portolan tag_value=server"]

# The registrator registers the published ports of every container as a service.
registrator {
  enabled = true
}

# Uncomment these lines to run the agent as one of three servers:
# server           = true
# bootstrap_expect = 3
