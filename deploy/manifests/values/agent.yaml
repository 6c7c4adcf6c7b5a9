role: agent
fullnameOverride: regraft-agent
agent:
  addresses: ["regraft.example.com:7601"]
  secretName: regraft-agent-tls
