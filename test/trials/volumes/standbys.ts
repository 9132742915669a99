// PostgreSQL's own way to keep three copies: two synchronous standbys on the other hosts, over TLS.

import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import type { HostPeer } from '../../e2e/host-cluster.ts';
import { until } from '../../until.ts';
import { asNobody, postgresBin } from './database.ts';
import type { Database, DatabaseCluster } from './database.ts';

/** The server runs this in its data directory. */
const allowStandbys = `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=primary -keyout server.key -out server.crt &&
  echo hostssl replication all all trust >>pg_hba.conf`;

/** From now on, a commit waits until both standbys have flushed it. Their data goes into `scratch`. */
export async function addStandbys(
  cluster: DatabaseCluster,
  { name, port, sql }: Database,
  scratch: string,
): Promise<{ stop(): Promise<void> }> {
  const node = await cluster.peer(1).kubectl('get', `pod/${name}-0`, '--output=jsonpath={.spec.nodeName}');
  const primary = cluster.peers.find((peer) => peer.name === node.trim());
  if (primary === undefined) throw new Error(`the pod of database ${name} is on no host`);
  const hosts = cluster.peers.filter((peer) => peer !== primary);
  const run = (host: HostPeer, program: string, ...args: string[]): Promise<string> =>
    host.ok([
      ...asNobody,
      'env',
      `HOME=${scratch}`,
      join(postgresBin, program),
      '--pgdata',
      join(scratch, host.name),
      ...args,
    ]);

  await sql(`copy (select where false) to program '${allowStandbys}'`);
  await sql('alter system set ssl = on');
  await sql('select pg_reload_conf()');
  chmodSync(scratch, 0o777);
  const source = `host=${primary.ip} port=${port} user=postgres sslmode=require`;
  for (const host of hosts) {
    await run(host, 'pg_basebackup', '--dbname', source, '--write-recovery-conf', '--checkpoint=fast');
    const options = `-k ${join(scratch, host.name)} -h '' -c max_wal_size=128MB`;
    await run(host, 'pg_ctl', '--log', join(scratch, `${host.name}.log`), '--options', options, 'start');
  }
  await sql(`alter system set synchronous_standby_names = '${hosts.length} (*)'`);
  await sql('select pg_reload_conf()');
  const synchronous = "select count(*) from pg_stat_replication where sync_state = 'sync'";
  await until('the standbys', async () => Number(await sql(synchronous)) === hosts.length);
  return {
    async stop() {
      for (const host of hosts) await run(host, 'pg_ctl', '--mode=immediate', 'stop');
    },
  };
}
