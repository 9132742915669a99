// Creates the objects that `shoal deploy` leaves after a failed update, for test peers that can't run containers.

import { stampOf } from '../../../cluster/objects/records/projects/releases.ts';
import { application, markup } from './fixtures.ts';

export async function createProject({ api }) {
  const core = '/api/v1/namespaces/my-blog';
  await api.json('POST', '/api/v1/namespaces', { metadata: { name: 'my-blog' } });
  const claim = {
    storageClassName: 'local',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Gi' } },
  };
  await api.json('POST', `${core}/persistentvolumeclaims`, { metadata: { name: 'uploads' }, spec: claim });

  const site = application('site', 1);
  site.metadata.labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': 'site' };
  site.spec.template.spec.volumes = [{ name: 'uploads', persistentVolumeClaim: { claimName: 'uploads' } }];
  site.spec.template.spec.containers[0].resources = { requests: { memory: '64Mi' } };
  await api.json('POST', '/apis/apps/v1/namespaces/my-blog/deployments', site);

  const units = (image) => [{ workload: { spec: { template: { spec: { containers: [{ name: 'site', image }] } } } } }];
  const deployedAt = { current: new Date(Date.now() - 7_300_000).toISOString() };
  const history = {
    isUnfinished: true,
    attempted: units('blog:3'),
    current: units('blog:2'),
    previous: units(markup),
    deployedAt,
  };
  const data = { project: 'my_blog', history: JSON.stringify(history) };
  await api.json('POST', `${core}/configmaps`, { metadata: { name: 'shoal-deploy' }, data });
}

export async function addVariablesAndSchedules({ api }) {
  const stringData = { KEY: 'a', MAIL: 'b', '.imports': '{}' };
  await api.json('POST', '/api/v1/namespaces/my-blog/secrets', {
    metadata: { name: 'shoal-deploy.variables' },
    stringData,
  });
  const template = { spec: { ...application('site', 1).spec.template.spec, restartPolicy: 'Never' } };
  await api.json('POST', '/apis/batch/v1/namespaces/my-blog/cronjobs', {
    metadata: { name: 'site-clean', labels: { 'app.kubernetes.io/managed-by': 'shoal-deploy' } },
    spec: { schedule: '0 3 29 2 *', timeZone: 'Europe/Berlin', jobTemplate: { spec: { template } } },
  });
}

/** Adds the releases that today's command keeps beside that history. */
export async function addReleases({ api }) {
  const maps = '/api/v1/namespaces/my-blog/configmaps';
  const { data } = await api.json('GET', `${maps}/shoal-deploy`);
  const release = (number, outcome, more) => ({
    number,
    outcome,
    startedAt: new Date(Date.now() - (4 - number) * 3_650_000).toISOString(),
    images: [{ service: 'site', image: `blog:${number}` }],
    migrations: number === 1 ? [] : ['site'],
    points: [],
    ...more,
  });
  const releases = JSON.stringify({
    releases: [
      release(1, 'succeeded', { points: [{ name: 'c3d4', migrated: [] }] }),
      release(2, 'succeeded', { points: [{ name: 'a1b2', migrated: [] }] }),
      release(3, 'failed', { failure: `site failed: ${markup}` }),
    ],
    lastNumber: 3,
    current: 2,
    previous: 1,
    operation: { kind: 'deploy', phase: 'deployFailed', target: 3, migrated: ['site'], resumes: [] },
  });
  const record = { metadata: { name: 'shoal-deploy.releases' }, data: { releases, stamp: stampOf(data.history) } };
  await api.json('POST', maps, record);
}

/**
 * Patches the peer's responses with data that a loopback cluster lacks: checked domains, a restore point and a backup.
 */
export async function answerWithSite(page) {
  const amend = (pattern, change) =>
    page.route(pattern, async (route) => {
      const json = await (await route.fetch()).json();
      change(json);
      await route.fulfill({ json });
    });
  const atMs = Date.now() - 600_000;
  await amend(/dashboard\/overview/, ({ projects, cluster }) => {
    projects[0].domains = [
      { host: 'blog.test', state: 'Failing', isSecure: true, message: 'Its page / answers 500.' },
      { host: 'static.blog.test', state: 'Serving', isSecure: true, message: '' },
    ];
    const skipped = [{ claim: 'shop/data', reason: 'of another project' }];
    const last = { outcome: 'complete', message: '', skipped, node: 'peer-1', startedAtMs: atMs, finishedAtMs: atMs };
    const schedule = { repository: 's3:backups.test/shoal', directory: null };
    cluster.backups = [{ owner: null, schedule, last, running: null, completeAtMs: atMs, nextAtMs: null }];
  });
  await amend(/dashboard\/project/, ({ points }) => {
    const lacking = [{ claim: 'media', reason: 'an NFS export' }];
    const contents = { claims: ['uploads'], lacking, bytes: 100 * 2 ** 20 };
    points.push({ name: 'a1b2', reason: 'deployment', phase: 'stored', takenAtMs: atMs, message: '', ...contents });
  });
}
