# The policy of Nomad's servers and clients. Workloads need nomad-tasks.hcl.
agent_prefix ""   { policy = "read" }
node_prefix ""    { policy = "read" }
service_prefix "" { policy = "write" }
