// The owner's project: the compose file of each of its releases, and what its programs make of the data.
//
// A release is `{ version, flaw, migration, extra, undoes, tuning }`. `web` serves the site, and keeps its rows in `db`.
// `migration` adds a one-off that runs before `web`, and `extra` a service that may have a volume, or that `crashes` before `web` starts.
// `undoes` asks for an automatic rollback of the `services`, or of the `data` too. `tuning` is a variable of `db`.
//
// With its `flaw`, `web` `crashes`, `errs`, `hangs`, is in `maintenance`, is `slow` to start, or `fades`, which is a late
// crash. Or it `recovers`, and answers 502 only until `recoversAfterMs` after its first start.
// A `sideFlaw` leaves `web` alone: the `extra` service crashes, or `admin` crashes or errs.
// The releases of a week share a `layout`: the number of `sites` (`web`, then `admin`), whether `web` `hasPort`, whether
// it `isIndependent` of `db` in the file, the class of `storage`, whether it `needsPoint`, and whether it `isMonitored`.
// If it `isShared`, the file has variables, among them the site's login if it `hasPassword`. A release that `isScheduled` runs a command of `web` every minute.

export const project = 'shop';
export const domains = { web: 'shop.example.com', admin: 'admin.example.com' };

export const layoutOf = (release) => ({ sites: 1, storage: 'local', ...release.layout });

const after = (condition) => ({ condition, required: true });
const needsDb = { db: after('service_healthy') };

/** The project as `docker compose config` prints it. */
export function composeFileOf(release) {
  const { migration, extra, undoes, tuning, sideFlaw } = release;
  const { sites, storage, needsPoint } = layoutOf(release);
  const settings = storage === 'default' ? { size: '1Gi' } : { class: storage };
  const mount = (source) => [{ type: 'volume', source, target: '/data', volume: {} }];
  const volume = (name) => ({ [name]: { name: `${project}_${name}`, 'x-shoal': settings } });
  const services = {
    db: {
      image: 'shop/db:1',
      volumes: mount('data'),
      healthcheck: { test: ['CMD', 'true'], interval: '60s' },
      ...(tuning && { environment: { TUNING: tuning } }),
    },
    web: { ...serverOf('web', release), ...teamKeysOf(release) },
    ...(sites === 2 && { admin: serverOf('admin', release) }),
    ...(migration && { migrate: { image: `shop/migrate:${migration.schema}`, restart: 'no', depends_on: needsDb } }),
    ...(extra && {
      [extra.name]: {
        image: `shop/worker:${extra.crashes || sideFlaw === 'extra' ? 0 : 1}`,
        expose: ['80'],
        ...(extra.needsDb && { depends_on: needsDb }),
        ...(extra.volume && { volumes: mount(extra.volume) }),
      },
    }),
  };
  const volumes = { ...volume('data'), ...(extra?.volume && volume(extra.volume)) };
  const options = {
    ...(undoes === 'data' && { data_rollback: 'automatic' }),
    ...(needsPoint && { restore_point: 'required' }),
  };
  return { name: project, services, volumes, ...(Object.keys(options).length > 0 && { 'x-shoal': options }) };
}

/** The second file of a team's project. */
export const productionFile = { services: { web: { environment: { DEBUG: 'false' } } } };

function teamKeysOf(release) {
  if (!layoutOf(release).isShared) return {};
  const schedule = release.isScheduled ? { report: { cron: '* * * * *', command: 'report' } } : undefined;
  const password = layoutOf(release).hasPassword ? '${LOGIN:-false}' : undefined;
  return {
    environment: { SIGNING_KEY: '${SIGNING_KEY}', DEBUG: 'true' },
    'x-shoal': { domain: `\${DOMAIN:-${domains.web}}`, schedule, password },
  };
}

function serverOf(name, release) {
  const { version, migration, extra, undoes } = release;
  const { sites, hasPort, isIndependent, isMonitored } = layoutOf(release);
  const update = {
    ...(undoes === 'services' && { failure_action: 'rollback' }),
    ...(isMonitored && { monitor: '30s' }),
  };
  return {
    image: `shop/${name}:${version}`,
    expose: ['80'],
    ...(sites > 0 && { 'x-shoal': { domain: domains[name] } }),
    ...(hasPort && {
      ports: [{ mode: 'ingress', target: 80, published: '8080', protocol: 'tcp', host_ip: '0.0.0.0' }],
    }),
    ...(Object.keys(update).length > 0 && { deploy: { update_config: update } }),
    depends_on: {
      ...(!isIndependent && needsDb),
      ...(extra?.crashes && { [extra.name]: after('service_healthy') }),
      ...(migration && { migrate: after('service_completed_successfully') }),
    },
  };
}

/** Splits `shop/web:3@sha256:…` into the program and its version. */
export function programOf(image) {
  const [, program, version] = /\bshop\/(\w+):(\d+)/.exec(image) ?? [];
  return { program, version: Number(version) };
}

export const schemaOf = (release) => release.migration?.schema ?? 0;

/** `rows` is the contents of a volume. A migration leaves a row too, which has a `migration`. */
export const migrationsIn = (rows) => rows.flatMap(({ migration }) => migration ?? []);

export const flawOf = (release, server) => (server === 'web' ? release.flaw : release.sideFlaw);

/** Whether a server starts. It exits if the data has had a later migration, unless that only added something. */
export const starts = (release, rows, server = 'web') =>
  flawOf(release, server) !== 'crashes' &&
  migrationsIn(rows).every(({ schema, effect }) => schema <= schemaOf(release) || effect === 'adds');

/** The status with which a server that is listening answers, or null if it hangs. */
export function answerOf(release, rows, server = 'web') {
  const flaw = flawOf(release, server);
  if (flaw === 'hangs') return null;
  if (flaw === 'maintenance') return 503;
  const migrations = migrationsIn(rows);
  const isMigrated = schemaOf(release) === 0 || migrations.some(({ schema }) => schema >= schemaOf(release));
  const isRuined = migrations.some(({ effect }) => effect === 'ruins');
  return flaw !== 'errs' && starts(release, rows, server) && isMigrated && !isRuined ? 200 : 500;
}

/** Whether the whole release works on this data, and goes on working. */
export const serves = (release, rows) =>
  answerOf(release, rows) === 200 && release.flaw !== 'fades' && release.sideFlaw === undefined;
