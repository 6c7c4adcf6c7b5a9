# One member of regraft. `regraft reference` explains every field. Paths are relative to this file.
# The data folder remembers `member.id` and `cluster`: choose them before the first start.
# After a change: systemctl restart regraft
member: { id: 1 }
cluster: home
dataDir: /var/lib/regraft

# Add a repository and a cluster. Only root and the member should read their credentials:
#   install -m 640 -g regraft FILE /etc/regraft/

#repositories:
#  - name: fleet
#    url: https://git.example.com/fleet.git
#    branch: main
#    credentials: { username: regraft, passwordFile: git-password }

#clusters:
#  - { name: staging, kubeconfig: staging.kubeconfig }
