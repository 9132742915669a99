// The owner's project: the compose file of each of its releases, and what its programs make of the data.
//
// A release is `{ version, flaw, migration, extra, undoes, tuning }`. `web` serves the site, and keeps its rows in `db`.
// `migration` adds a one-off that runs before `web`, and `extra` a service that may have a volume, or that `crashes` before `web` starts.
// `undoes` asks for an automatic rollback of the `services`, or of the `data` too. `tuning` is a variable of `db`.

export const project = 'shop';
export const domain = 'shop.example.com';

/** The project as `docker compose config` prints it. */
export function composeFileOf({ version, migration, extra, undoes, tuning }) {
  const after = (condition) => ({ condition, required: true });
  const mount = (source) => [{ type: 'volume', source, target: '/data', volume: {} }];
  const volume = (name) => ({ [name]: { name: `${project}_${name}`, 'x-shoal': { class: 'local' } } });
  const needsDb = { db: after('service_healthy') };
  const services = {
    db: {
      image: 'shop/db:1',
      volumes: mount('data'),
      healthcheck: { test: ['CMD', 'true'], interval: '60s' },
      ...(tuning && { environment: { TUNING: tuning } }),
    },
    web: {
      image: `shop/web:${version}`,
      expose: ['80'],
      'x-shoal': { domain },
      ...(undoes === 'services' && { deploy: { update_config: { failure_action: 'rollback' } } }),
      depends_on: {
        ...needsDb,
        ...(extra?.crashes && { [extra.name]: after('service_healthy') }),
        ...(migration && { migrate: after('service_completed_successfully') }),
      },
    },
    ...(migration && { migrate: { image: `shop/migrate:${migration.schema}`, restart: 'no', depends_on: needsDb } }),
    ...(extra && {
      [extra.name]: {
        image: `shop/worker:${extra.crashes ? 0 : 1}`,
        expose: ['80'],
        ...(extra.volume && { volumes: mount(extra.volume) }),
      },
    }),
  };
  const volumes = { ...volume('data'), ...(extra?.volume && volume(extra.volume)) };
  return { name: project, services, volumes, ...(undoes === 'data' && { 'x-shoal': { data_rollback: 'automatic' } }) };
}

/** Splits `shop/web:3@sha256:…` into the program and its version. */
export function programOf(image) {
  const [, program, version] = /\bshop\/(\w+):(\d+)/.exec(image) ?? [];
  return { program, version: Number(version) };
}

export const schemaOf = (release) => release.migration?.schema ?? 0;

/** `rows` is the contents of a volume. A migration leaves a row too, which has a `migration`. */
export const migrationsIn = (rows) => rows.flatMap(({ migration }) => migration ?? []);

/** Whether `web` stays up. It exits if the data has had a later migration, unless that only added something. */
export const starts = (release, rows) =>
  release.flaw !== 'crashes' &&
  migrationsIn(rows).every(({ schema, effect }) => schema <= schemaOf(release) || effect === 'adds');

/** Whether `web` answers with 200 instead of 500. */
export function serves(release, rows) {
  const migrations = migrationsIn(rows);
  const isMigrated = schemaOf(release) === 0 || migrations.some(({ schema }) => schema >= schemaOf(release));
  const isRuined = migrations.some(({ effect }) => effect === 'ruins');
  return release.flaw === undefined && starts(release, rows) && isMigrated && !isRuined;
}
