set -e
settings="--defaults-file=/etc/mysql/my.cnf --datadir=/data/mysql --socket=$MYSQL_UNIX_PORT"
if [ ! -e /data/mysql/app ]; then
    mariadb-install-db $settings --auth-root-authentication-method=normal --skip-name-resolve --skip-test-db
    printf "FLUSH PRIVILEGES;\nGRANT ALL ON app.* TO app IDENTIFIED BY '%s';\nCREATE DATABASE app;\n" "$APP_PASSWORD" |
        mariadbd $settings --bootstrap
fi
exec mariadbd $settings
