FROM postgres
COPY rows.sh /www/cgi-bin/rows
ENTRYPOINT ["httpd", "-f", "-p", "8080", "-h", "/www"]
