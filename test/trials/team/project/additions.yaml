# What the team adds after the upgrade.
services:
  api:
    image: tools
    init: true
    command: [sh, -c, 'mkdir /www && echo api | tee /www/api /www/apiary && exec httpd -f -p 8080 -h /www']
    environment: [DEPLOY_KEY]
    x-shoal: {domain: wordpress.example.test, port: 8080, path: /api}
  git:
    image: tools
    init: true
    command: [httpd, -f, -p, '8080', -h, /etc]
    ports: ['2222:8080']
  mariadb:
    x-shoal:
      schedule:
        report:
          cron: ${NIGHTLY:-0 3 * * *}
          command: |
            sql() { mariadb -h mariadb -u wordpress -pexample wordpress -Ne "$$1"; }
            sql 'SELECT SLEEP(20)' && sql "SELECT CONCAT(COUNT(*), ' posts') FROM wp_posts" | tee /data/report
