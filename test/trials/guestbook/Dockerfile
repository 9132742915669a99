FROM postgres
COPY pgbouncer.ini /etc/
COPY rows.sh /www/cgi-bin/rows
COPY files.sh /www/cgi-bin/files
COPY pool.sh /www/cgi-bin/pool
ENV PGHOST=127.0.0.1 PGPORT=6432 PGUSER=postgres
ENTRYPOINT ["sh", "-c", "pgbouncer /etc/pgbouncer.ini & exec httpd -f -p 8080 -h /www"]
