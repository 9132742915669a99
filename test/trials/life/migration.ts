// A step of the `life` trial: deploys a migration that drops the site's table and fails, then rolls back both the
// services and the data.

import * as assert from 'uvu/assert';
import { say } from '../guestbook/stage.ts';

const migration = {
  services: {
    migrate: {
      image: 'postgres',
      entrypoint: ['psql', '-h', 'db', '-U', 'postgres', '-c', 'drop table rows', '-c', 'select 1 / 0'],
      environment: { PGPASSWORD: 'example' },
      depends_on: { db: { condition: 'service_healthy' } },
    },
    web: { depends_on: { migrate: { condition: 'service_completed_successfully' } } },
  },
};

export async function undoBadMigration(site, chore) {
  if ((await site.status()).upgrade?.nextLevel) await site.type('shoal upgrade finish');
  // Stop writing first: the rollback discards rows newer than the restore point, and the site's check allows no loss.
  await site.stopVisits();
  await site.ask(`echo '${JSON.stringify(migration)}' >../migration.yaml`);
  const said = await site.ask('! shoal deploy -f compose.yaml -f ../migration.yaml 2>&1 </dev/null');
  say(said);
  assert.match(said, 'shoal deploy --rollback --data');
  assert.match(await site.request('GET').catch(String), 'error: 503', 'the migration did no harm');
  await chore('shoal deploy --rollback --data --prune --yes --confirm guestbook');
  site.isVisited = true;
}
