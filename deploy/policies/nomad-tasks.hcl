# Nomad's workloads log in through a JWT auth method. Bind their services to the templated policy builtin/service, and
# their tasks to a policy such as this one, which permits what their templates read.
key_prefix "config/" { policy = "read" }
node_prefix ""       { policy = "read" }
service_prefix ""    { policy = "read" }
