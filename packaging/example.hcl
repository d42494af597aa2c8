# The agent reads all .hcl and .json files of this directory. After a change, run: systemctl reload witan-agent
# If a file has an error, the agent keeps the previous definitions, and logs the file and the line.

#node_meta {
#  rack = "r1"
#}

#service {
#  name = "web"
#  port = 8080
#  check {
#    http     = "http://127.0.0.1:8080/health"
#    interval = "10s"
#  }
#}
