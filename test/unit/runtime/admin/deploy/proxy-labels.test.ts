// Tests which routes and guards a service gets from Traefik's labels and from `x-shoal`.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { routesOf } from '../../../../../cluster/objects/network/ingress.ts';
import { guardsOf, optionsAnnotation, optionsKey } from '../../../../../cluster/objects/network/site.ts';
import { hashText } from '../../../../../cluster/random.ts';
import { guardLosses } from '../../../../../runtime/admin/deploy/changes/exposures.ts';
import { parseRule } from '../../../../../runtime/admin/deploy/translate/traefik/rules.ts';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';
import { parseSharedMiddlewares } from '../../../../../runtime/admin/ingress/shared-middlewares.ts';

/** Takes labels without `traefik.http.`. */
const labelled = (labels, service = {}) => ({
  expose: ['80'],
  ...service,
  labels: {
    'traefik.enable': 'true',
    ...Object.fromEntries(Object.entries(labels).map(([name, value]) => [`traefik.http.${name}`, value])),
    ...service.labels,
  },
});

function translated(services, changes = {}, rest = {}) {
  const surroundings = { imageOf: () => 'app:1', claims: new Map(), headless: new Map(), level: 12, ...changes };
  const { plan, refusals, warnings } = translate({ name: 'shop', services, ...rest }, surroundings);
  const objects = plan.units.flatMap(({ network, secrets }) => [...network, ...secrets]);
  const named = (kind, name) => objects.find((each) => each.kind === kind && each.metadata.name === name);
  const ingresses = objects.filter(({ kind }) => kind === 'Ingress');
  const optionsOf = ({ metadata }) =>
    JSON.parse(named('Secret', metadata.annotations?.[optionsAnnotation])?.stringData[optionsKey] ?? '[]');
  function describe(ingress, { host, path, pathType, service }) {
    const { selector, ports } = named('Service', service).spec;
    const name = selector['app.kubernetes.io/name'];
    const [container] = plan.units.find((unit) => unit.name === name).workload.spec.template.spec.containers;
    const port =
      container.ports.find((each) => each.name === ports[0].targetPort)?.containerPort ?? ports[0].targetPort;
    const options = optionsOf(ingress).map((option) => option.kind ?? option.shared);
    return [`${host}${path}${pathType === 'Exact' ? '$' : ''}`, `${name}:${port}`, ...options].join(' ');
  }
  const routes = ingresses.flatMap((ingress) => routesOf(ingress).map((route) => describe(ingress, route)));
  return { routes, ingresses, optionsOf, named, refused: refusals.join('\n'), warned: warnings.join('\n') };
}

const host = 'Host(`example.com`)';
const route = { 'routers.web.rule': host };
const lan = { 'middlewares.lan.ipallowlist.sourcerange': '192.168.1.0/24, fd00::/8' };
const login = { 'middlewares.login.BasicAuth.users': 'ada:sesamehash' };
const guarded = { ...route, ...lan, ...login, 'routers.web.middlewares': 'lan,login@docker' };
const withDomain = (more) => ({ 'x-shoal': { domain: 'example.com', ...more } });

test('each router gets its hosts, paths, port and middlewares, also from deploy.labels', () => {
  const web = labelled({
    'routers.web.rule': `${host} || Host(\`Example.org\`)`,
    'routers.web.service': 'front',
    'routers.admin.rule': `${host} && (PathPrefix(\`/admin\`) || Path(\`/a\`))`,
    'routers.admin.service': 'back',
    'routers.admin.middlewares': 'both',
    'middlewares.both.chain.middlewares': 'lan,login',
    'services.front.loadbalancer.server.port': '8080',
    'services.back.loadbalancer.server.port': '9090',
    ...lan,
    ...login,
  });
  const { labels } = labelled({
    'routers.api.rule': `${host} && PathPrefix(\`/api/version1\`)`,
    'routers.api.middlewares': 'strip,lan',
    'middlewares.strip.stripprefix.prefixes': '/api',
  });
  const { routes, refused, ingresses } = translated({ web, api: { expose: ['3000'], deploy: { labels } } });
  assert.is(refused, '');
  assert.equal(routes, [
    'example.com/admin web:9090 redirectRegex ipAllowList basicAuth',
    'example.com/a$ web:9090 redirectRegex ipAllowList basicAuth',
    'example.com/ web:8080 redirectRegex',
    'example.org/ web:8080 redirectRegex',
    'example.com/api/version1 api:3000 redirectRegex stripPrefix ipAllowList',
  ]);
  assert.equal(ingresses.map(guardsOf), [['allowlist', 'password'], [], ['allowlist']]);
  assert.ok(ingresses[1].metadata.annotations[optionsAnnotation], 'the open route waits for the guarded one');
  assert.not.match(JSON.stringify(ingresses), 'sesame');
});

test("an encoded slash leads past no other router's guards, and is otherwise kept", () => {
  const admin = { 'routers.admin.rule': `${host} && PathPrefix(\`/api/admin\`)`, 'routers.admin.middlewares': 'lan' };
  const { routes, ingresses, optionsOf } = translated({ web: labelled({ ...route, ...admin, ...lan }) });
  assert.equal(routes, ['example.com/api/admin web:80 ipAllowList', 'example.com/ web:80 redirectRegex']);
  const [{ settings }] = optionsOf(ingresses[1]);
  function followed(url) {
    const next = url.replace(new RegExp(settings.regex), settings.replacement);
    return next === url ? url : followed(next);
  }
  const origin = 'https://example.com';
  for (const path of [
    '/%2fapi/admin',
    '/api%2Fadmin',
    '/api/%2f%2Fadmin',
    '/a/b/c/..%2f',
    '/a/b/c%2F../../../api/admin',
  ])
    assert.is(followed(origin + path), origin + path.replace(/%2f/gi, '/'));
  for (const path of ['/', '/api/projects/a%2Fb', '/api/files/src%2F.gitignore', '/?next=%2F..%2F'])
    assert.is(followed(origin + path), origin + path);
});

test('dormant labels publish nothing', () => {
  const dormant = [
    { web: labelled(guarded, { labels: { 'traefik.enable': 'false' } }) },
    { web: { labels: { 'traefik.http.routers.web.rule': host } } },
    { web: labelled(guarded), proxy: { image: 'docker.io/library/traefik:v3' } },
    { web: labelled({ 'routers.web.rule': 'Host(`shop.localhost`) || Host(`shop`) || HostRegexp(`.+`)' }) },
  ];
  for (const services of dormant) {
    const { routes, refused } = translated(services);
    assert.equal([routes, refused], [[], ''], JSON.stringify(services));
  }
  const simulated = translated(
    { web: labelled({ ...route, 'routers.web.middlewares': 'lan@file' }) },
    { isSimulated: true },
  );
  assert.equal([simulated.routes, simulated.refused], [[], '']);
  assert.equal(translated({ web: labelled(route, { image: 'traefik/whoami' }) }).routes, ['example.com/ web:80']);
});

test('of a router for HTTP and one for HTTPS, only the second is served', () => {
  const secure = { ...guarded, 'routers.web.entrypoints': 'websecure', 'routers.plain.rule': host };
  const redirect = { 'routers.plain.middlewares': 'up', 'middlewares.up.redirectscheme.scheme': 'https' };
  assert.equal(translated({ web: labelled(secure) }).routes, ['example.com/ web:80 ipAllowList basicAuth']);
  const narrow = { ...secure, ...redirect, 'routers.web.rule': `${host} && PathPrefix(\`/public\`)` };
  assert.equal(translated({ web: labelled(narrow) }).routes, ['example.com/public web:80 ipAllowList basicAuth']);
  const open = { ...route, ...lan, ...redirect, 'routers.web.tls': 'true', 'routers.plain.middlewares': 'up,lan' };
  assert.match(translated({ web: labelled({ ...open, 'routers.plain.rule': host }) }).refused, 'remove one of them');
  const ofPath = translated({ web: labelled({ ...open, 'routers.plain.rule': `${host} && PathPrefix(\`/admin\`)` }) });
  assert.is(ofPath.routes[0], 'example.com/admin web:80 redirectScheme ipAllowList');
});

test("a guard that can't be kept is refused, whichever key gives the domain", () => {
  const using = (settings) => ({
    'routers.web.middlewares': 'it',
    ...Object.fromEntries(Object.entries(settings).map(([name, value]) => [`middlewares.it.${name}`, value])),
  });
  const ofTraefik = [
    { 'routers.web.middlewares': 'authelia@file' },
    { ...lan, 'routers.web.middlewares': 'lan@file' },
    { 'routers.web.middlewares': 'shoal_other_web_options@file' },
    { 'routers.web.entryPoints': 'vpn' },
    { 'routers.web.rule': `${host} && ClientIP(\`10.0.0.0/8\`)` },
    { 'routers.web.rule': `${host} && !PathPrefix(\`/admin\`)` },
    { 'routers.web.tls.options': 'mutual@file' },
    { ...lan, 'routers.admin.rule': 'PathPrefix(`/admin`)', 'routers.admin.middlewares': 'lan' },
    using({ 'chain.middlewares': 'it' }),
    using({ 'plugin.crowdsec.enabled': 'true' }),
    using({ 'basicauth.usersfile': '/etc/shadow' }),
    using({ 'basicauth.users': 'sesamehash' }),
    using({ 'basicauth.users': 'ada:$2y$31$sesamehash' }),
    using({ 'ipallowlist.sourcerange': '' }),
    using({ 'ipallowlist.sourcerange': '10.0.0.0/33' }),
    using({ 'ipallowlist.sourcerange': '10.0.0.0/8', compress: 'true' }),
    using({ 'redirectregex.regex': '(?<!a)b(' }),
    using({ 'forwardauth.address': 'https://auth.example.com/', 'forwardauth.tls.ca': '/etc/ca.pem' }),
    ...['http://db.other:5432', 'http://10.0.0.1', 'https://db.other.svc', 'http://other', 'http://web@db.other/'].map(
      (address) => using({ 'forwardauth.address': address }),
    ),
  ];
  const ofOthers = [
    { 'traefik.frontend.auth.basic.users': 'ada:sesamehash' },
    { 'caddy_0.1_basic_auth.ada': 'sesamehash' },
    { 'caddy.@outside': 'not remote_ip private_ranges' },
    { 'caddy.@admin.path': '/admin*', 'caddy.respond': '@admin 403' },
    { 'caddy.abort': '/admin*' },
    { swag_auth: 'authelia' },
  ];
  for (const more of [{}, withDomain()]) {
    const services = [
      ...ofTraefik.map((labels) => labelled({ ...route, ...labels }, more)),
      ...ofOthers.map((labels) => labelled(route, { ...more, labels })),
    ];
    for (const { labels, ...rest } of services)
      for (const web of [
        { ...rest, labels },
        { ...rest, deploy: { labels } },
      ]) {
        const { refused } = translated({ web });
        assert.match(refused, 'services.web.labels: ', JSON.stringify(web));
        assert.not.match(refused, 'sesame');
      }
    for (const changes of [{ isPortable: true }, { level: 11 }])
      assert.match(translated({ web: labelled(guarded, more) }, changes).refused, 'needs a Shoal cluster');
  }
  assert.match(translated({ web: labelled(guarded) }, { isRelayed: true }).refused, "allowlist can't be enforced");
  const onPort80 = labelled(
    { ...guarded, 'routers.web.rule': 'Host(`shop`)' },
    { ports: [{ target: 80, published: '80' }] },
  );
  assert.match(translated({ web: onPort80 }, { ingressHasPort80: true }).refused, 'without its allowlist');
});

test('a router is refused if Traefik gave its requests to a shorter path', () => {
  const labels = { ...guarded, 'routers.api.rule': `${host} && PathPrefix(\`/api\`)` };
  assert.is(translated({ web: labelled(labels) }).refused, '');
  assert.match(
    translated({ web: labelled({ ...labels, 'routers.web.priority': '99' }) }).refused,
    'a priority above 99',
  );
  assert.match(translated({ web: labelled(route), api: labelled(route) }).refused, 'remove one of them');
});

test("routes in x-shoal win, and keep the labels' guards", () => {
  const moved = { ...guarded, 'routers.web.rule': 'Host(`old.example.com`)' };
  assert.equal(translated({ web: labelled(moved, withDomain()) }).routes, [
    'example.com/ web:80 ipAllowList basicAuth',
  ]);
  const { routes, ingresses } = translated({ web: labelled(moved, withDomain({ password: 'ada:new' })) });
  assert.equal([routes, guardsOf(ingresses[0])], [['example.com/ web:80 ipAllowList'], ['allowlist', 'password']]);
  const web = { expose: ['80'], ...withDomain({ allow: '10.0.0.0/8' }) };
  const api = labelled({ 'routers.api.rule': `${host} && PathPrefix(\`/api\`)` });
  assert.equal(translated({ web, api }).routes, ['example.com/ web:80 ipAllowList']);
  const onPath = labelled(guarded, withDomain({ path: '/api' }));
  assert.match(translated({ web, api: onPath }).refused, 'web lacks this allowlist');
  assert.is(translated({ web: labelled(guarded, withDomain()), api: onPath }).refused, '');
});

test("x-shoal.allow and auth are refused if they are empty, or can't be enforced", () => {
  const site = (options, more) => translated({ web: { expose: ['80'], ...more, ...withDomain(options) } });
  for (const allow of ['', [], null, true, 'lan', ['10.0.0.0/8', 5]])
    assert.match(site({ allow }).refused, 'x-shoal.allow: expected');
  for (const auth of ['', null, true, 'web:4180', { url: 'http://web', header: 'A' }])
    assert.match(site({ auth }).refused, 'x-shoal.auth: expected');
  assert.equal(site({ allow: 'false', auth: false }).ingresses, site({}).ingresses);
  for (const more of [{ ports: [{ target: 80, published: '8080' }] }, { network_mode: 'host' }])
    assert.match(site({ allow: '10.0.0.0/8' }, more).refused, "can't be enforced");
});

test("a port beside the labels' guards is reported, and refused if it admits everyone", () => {
  const publishing = (ip) =>
    translated({ web: labelled(guarded, { ports: [{ target: 80, published: '8080', host_ip: ip }] }) });
  assert.match(publishing(undefined).warned, "8080 gets past the site's allowlist");
  assert.match(publishing('0.0.0.0').refused, "everyone past the site's allowlist");
  assert.not.match(publishing('127.0.0.1').warned, 'past');
});

test('Traefik may reach a sign-in server that the file keeps on another network', () => {
  const web = {
    expose: ['80'],
    networks: { front: null },
    ...withDomain({ auth: { url: 'http://sso:4180/', headers: ['X-User'] } }),
  };
  const services = { web, sign_in: { container_name: 'sso', networks: { back: null } } };
  const { ingresses, optionsOf, named } = translated(services, {}, { networks: { front: {}, back: {} } });
  assert.equal(optionsOf(ingresses[0]), [
    { kind: 'forwardAuth', settings: { address: 'http://sign-in:4180/', authResponseHeaders: ['X-User'] } },
  ]);
  assert.equal(named('NetworkPolicy', 'sign-in').spec.ingress.at(-1).ports, [{ port: 4180, protocol: 'TCP' }]);
});

test('a path that loses a guard is found, also if a new route takes it from a guarded one', () => {
  const admin = { 'routers.admin.rule': `${host} && PathPrefix(\`/admin\`)` };
  const lossesOf = (...versions) =>
    guardLosses(...versions.map((labels) => translated({ web: labelled(labels) }).ingresses));
  const ofAdmin = { ...route, ...lan, ...admin, 'routers.admin.middlewares': 'lan' };
  assert.equal(lossesOf(ofAdmin, route), ['example.com/admin would no longer have its allowlist']);
  assert.equal(lossesOf(guarded, { ...guarded, ...ofAdmin }), ['example.com/admin would no longer ask for a password']);
  const toAll = { ...guarded, 'middlewares.lan.ipallowlist.sourcerange': '0.0.0.0/0' };
  assert.equal(lossesOf(guarded, toAll), ['example.com would no longer have its allowlist']);
  assert.equal(lossesOf(ofAdmin, guarded), []);
});

test("an administrator's file gives the middlewares that can be kept, and names the others", () => {
  const { middlewares, notes } = parseSharedMiddlewares(`
    http:
      middlewares:
        Lan: {ipWhiteList: {sourceRange: [10.0.0.0/8], ipStrategy: {depth: 1}}}
        zip: {compress: {}}
        both: {chain: {middlewares: [lan@file, zip]}}
        bouncer: {plugin: {crowdsec: {enabled: true}}}
        safe: {chain: {middlewares: [lan, bouncer]}}
        sso: {forwardAuth: {address: "http://authelia:9091/"}}`);
  assert.equal([...middlewares.keys()], ['lan', 'zip', 'both']);
  assert.equal(middlewares.get('both'), [
    { kind: 'ipAllowList', settings: { sourceRange: ['10.0.0.0/8'], 'ipStrategy.depth': '1' } },
    { kind: 'compress', settings: {} },
  ]);
  assert.equal(
    notes.map((note) => /left out (\w+)/.exec(note)[1]),
    ['bouncer', 'safe', 'sso'],
  );
});

test('a parsed rule matches the requests that its text matches, and a damaged one never throws', () => {
  const hosts = ['a.example', 'b.example'];
  const paths = ['/', '/a', '/a/b', '/c'];
  let parsed = 0;
  for (let seed = 0; seed < 2_000; seed++) {
    let draws = 0;
    const pick = (items) => items[(hashText(`${seed} ${draws++} draw`) >>> 8) % items.length];
    function ruleOf(depth) {
      const [name, path] = [pick(hosts), pick(paths)];
      const kind = pick(depth === 0 ? ['host', 'prefix', 'path'] : ['&&', '||', '||']);
      if (kind === 'host') return { text: `Host(\`${name}\`)`, takes: (request) => request.host === name };
      if (kind === 'path') return { text: `Path("${path}")`, takes: (request) => request.path === path };
      if (kind === 'prefix')
        return { text: `PathPrefix(\`${path}\`)`, takes: (request) => request.path.startsWith(path) };
      const parts = [ruleOf(depth - 1), ruleOf(pick([0, depth - 1]))];
      const texts = parts.map((part) => (part.kind === '||' ? `(${part.text})` : part.text));
      const takes = (request) => parts[kind === '&&' ? 'every' : 'some']((part) => part.takes(request));
      return { kind, text: texts.join(` ${kind} `), takes };
    }
    const { text, takes } = ruleOf(pick([1, 2, 3]));
    const cut = pick([...text].map((_, index) => index));
    parseRule(text.slice(0, cut) + pick(['(', ')', '`', ',', '']) + text.slice(cut + 1));
    const matches = parseRule(text);
    if (typeof matches === 'string') assert.match(matches, 'joins two', text);
    else parsed += 1;
    for (const request of typeof matches === 'string'
      ? []
      : hosts.flatMap((name) => paths.map((path) => ({ host: name, path })))) {
      const fits = ({ path, pathType }) =>
        pathType === 'Exact' ? request.path === path : request.path.startsWith(path);
      assert.is(
        matches.some((match) => ['', request.host].includes(match.host) && fits(match)),
        takes(request),
        text,
      );
    }
  }
  assert.ok(parsed > 500);
  assert.match(parseRule(Array(30).fill('(Host(`a`)||Host(`b`))').join('&&')), 'more than 64 alternatives');
  assert.match(parseRule('('.repeat(4_000)), "can't be read");
});

test.run();
