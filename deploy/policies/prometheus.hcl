# The policy with which Prometheus discovers services and scrapes the agent.
agent_prefix ""   { policy = "read" }
node_prefix ""    { policy = "read" }
service_prefix "" { policy = "read" }
