# The policy for Vault's storage and service registration.
key_prefix "vault/" { policy = "write" }
service "vault"     { policy = "write" }
session_prefix ""   { policy = "write" }
agent_prefix ""     { policy = "read" }
