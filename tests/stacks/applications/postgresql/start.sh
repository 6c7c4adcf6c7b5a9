set -e
if [ ! -e "$PGDATA/PG_VERSION" ]; then
    initdb --username postgres --encoding UTF8 --no-locale --no-sync
    printf "CREATE ROLE app LOGIN PASSWORD '%s'\nCREATE DATABASE app OWNER app\n" "$APP_PASSWORD" | postgres --single postgres
fi
chmod 700 "$PGDATA"
exec postgres -c config_file=/etc/postgresql/postgresql.conf -c hba_file=/etc/postgresql/pg_hba.conf
