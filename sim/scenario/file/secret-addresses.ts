// Finds the Service that a Secret's value names. Only a scheme, a host inside the cluster and a port are ever returned,
// because the result is saved with a scenario and printed in findings.

const hostKey = /(HOST(NAME)?|SERVER|ADDR(ESS)?|ENDPOINT)$/i;
/** A Service's short name, or one with `.svc`. */
const serviceHost = /^[a-z][a-z0-9-]{0,62}(\.[a-z0-9-]{1,63}\.svc(\.cluster\.local)?)?(:\d{1,5})?$/;
/**
 * Schemes whose URLs name a host. Others may have a credential in its place, as in `pover://USER@TOKEN`. A driver or a
 * variant may follow, as in `postgresql+psycopg2`.
 */
const hostScheme =
  /^((http|ws|grpc|amqp|mqtt|redis|valkey|smtp|imap|ldap|ftp)s?|tcp|udp|tls|sftp|postgres(ql)?|pgsql|cockroachdb|mysql2?|mariadb|mssql|sqlserver|mongodb|clickhouse|cassandra|memcached?|nats|kafka|pulsar|bolt|neo4j)(\+|$)/;

/** Returns an address such as `postgres://db:5432`, if the value is a URL, or its key says that it is a host. */
export function serviceAddressIn(key: string, value: string): string | undefined {
  const [, scheme, rest] = /^(?:jdbc:)?([a-z][a-z0-9+]{0,30}):\/\/(.*)$/.exec(value.trim()) ?? [];
  if (rest === undefined)
    return hostKey.test(key) && serviceHost.test(value.trim()) ? `tcp://${value.trim()}` : undefined;
  if (!hostScheme.test(scheme ?? '')) return undefined;
  // People leave slashes and @ in passwords unescaped. If an @ follows what may start a query or a path, its role is
  // unclear.
  if (/[?;].*@/.test(rest) || /^[^:/]*(:\d+)?\/.*@/.test(rest)) return undefined;
  const host = rest.slice(rest.lastIndexOf('@') + 1).replace(/[/?;].*/, '');
  return serviceHost.test(host) ? `${scheme}://${host}` : undefined;
}

/** What stands in a saved scenario for a value that is not JSON: its digest, followed by its address if it has one. */
export function withAddress(digest: string, key: string, value: string): string {
  const address = serviceAddressIn(key, value);
  return address === undefined ? `#${digest}` : `#${digest} ${address}`;
}

/** Reads a Secret's value in base64, whether it is the original or comes from `withAddress`. */
export function addressInSecret(key: string, base64: string): string | undefined {
  return serviceAddressIn(
    key,
    Buffer.from(base64, 'base64')
      .toString()
      .replace(/^#[\da-f]{64} /, ''),
  );
}
