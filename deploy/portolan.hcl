# Configures the agent. Install this file as /etc/portolan/config/portolan.hcl. The keys are the same as in Consul, and
# `portolan validate` checks the directory.

data_dir = "/var/lib/portolan"

# These three lines make the agent a single server, whose ports are closed to other hosts and to containers.
# In a cluster, a secret replaces them (README.md).
server           = true
bootstrap_expect = 1
bind_addr        = "127.0.0.1"

# The registrator registers the published ports of every container as a service.
registrator {
  enabled = true
}
