# The first two rules are for Terraform's state backend. The others depend on the resources, whose names start with "app"
# here. A token with acl = "write" can grant itself any permission, so omit that rule unless Terraform manages ACLs.
key_prefix "terraform/" { policy = "write" }
session_prefix ""       { policy = "write" }

agent_prefix ""      { policy = "read" }
key_prefix "app/"    { policy = "write" }
node_prefix "app"    { policy = "write" }
query_prefix "app"   { policy = "write" }
service_prefix "app" {
  policy     = "write"
  intentions = "write"
}
operator = "write" # for proxy defaults and gateways
acl      = "write"
