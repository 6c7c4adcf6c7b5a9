from os import environ

c.JupyterHub.db_url = f"mysql+pymysql://app:{environ['DATABASE_PASSWORD']}@mariadb:3306/app"
c.JupyterHub.hub_bind_url = "http://:8081"
c.JupyterHub.hub_connect_url = "http://hub:8081"
c.ConfigurableHTTPProxy.api_url = "http://proxy-api:8001"
c.ConfigurableHTTPProxy.should_start = False
c.JupyterHub.cleanup_servers = False
c.JupyterHub.last_activity_interval = 60
c.JupyterHub.concurrent_spawn_limit = 64
c.JupyterHub.authenticate_prometheus = False
c.JupyterHub.authenticator_class = "dummy"
c.JupyterHub.spawner_class = "simple"
c.JupyterHub.template_vars = {"announcement": "Welcome"}
c.JupyterHub.api_page_default_limit = 50
c.Authenticator.allowed_users = {"ada", "grace"}
c.JupyterHub.load_groups = {"students": {"users": ["ada", "grace"]}}
c.JupyterHub.services = [{"name": "courses", "api_token": environ["COURSES_TOKEN"]}]
scopes = ["list:users", "read:users", "users:activity", "groups"]
c.JupyterHub.load_roles = [{"name": "courses", "services": ["courses"], "scopes": scopes}]
