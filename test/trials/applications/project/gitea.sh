set -e
if [ ! -e /data/installed ]; then
  rm -rf /data/*
  mkdir -p /data/custom/conf
  cat >/data/custom/conf/app.ini <<'END'
RUN_USER = app
[server]
ROOT_URL = https://gitea.example.test/
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
; In the other modes, Gitea acknowledges a commit before its last step is synced.
SQLITE_JOURNAL_MODE = PERSIST
[security]
INSTALL_LOCK = true
; The author sends the password with each request, so its hash must be cheap.
PASSWORD_HASH_ALGO = pbkdf2_v1
[indexer]
ISSUE_INDEXER_TYPE = db
[api]
MAX_RESPONSE_ITEMS = 100000
[log]
LEVEL = Warn
END
  gitea migrate
  gitea admin user create --username author --password example-password --email author@example.test --must-change-password=false
  touch /data/installed
  sync -f /data
fi
exec gitea web
