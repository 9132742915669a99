// The Traefik middlewares that a site may have, and their settings. All sites' middlewares share one file, which Traefik
// rejects whole for a single unknown field. So only what is listed here gets into it, and nothing here names a file.

import { clusterDomain } from '../kinds/pod-dns.ts';
import { contains, isIpv4, parseSubnet } from '../values/ipv4.ts';
import { isIpv6Range } from '../values/ipv6.ts';

/** A middleware as labels spell it: its settings are text, and their names may have dots. */
export interface SiteMiddleware {
  readonly kind: string;
  readonly settings: Readonly<Record<string, string | readonly string[]>>;
}

/** The middlewares that turn visitors away, by what plans and errors call them. */
export const guardNames = ['allowlist', 'password', 'sign-in', 'rate limit', 'size limit'] as const;
export type Guard = (typeof guardNames)[number];

interface SettingType {
  readonly expected: string;
  readonly isList?: true;
  /** Undefined for a text that is not of this type. */
  read(text: string): string | number | boolean | undefined;
}

const matching = (expected: string, isValid: (text: string) => boolean): SettingType => ({
  expected,
  read: (text) => (isValid(text) ? text : undefined),
});
const listOf = (type: SettingType): SettingType => ({ ...type, isList: true });

const isText = (text: string): boolean => /^[ -~]{0,4096}$/.test(text);
const isHeaderName = (text: string): boolean => /^[a-z\d][\w-]{0,127}$/i.test(text);

export const isAddressRange = (text: string): boolean =>
  isIpv4(text) || parseSubnet(text) !== null || (isIpv6Range(text) && !/\/0\d/.test(text));

/** The spellings that Go accepts. Undefined for any other text. */
export function parseFlag(text: string): boolean | undefined {
  if (/^(1|t|true)$/i.test(text)) return true;
  return /^(0|f|false)$/i.test(text) ? false : undefined;
}

const text = matching('at most 4,096 characters of ASCII on one line', isText);
const regexp = matching('a regular expression in ASCII', (each) => each !== '' && isText(each));
const flag: SettingType = { expected: 'true or false', read: parseFlag };
const count: SettingType = {
  expected: 'a whole number',
  read: (each) => (/^(-1|\d{1,15})$/.test(each) ? Number(each) : undefined),
};
const duration = matching('a duration such as 1s', (each) => /^(\d{1,6}|(\d{1,5}(ms|s|m|h)){1,3})$/.test(each));
const header = matching("a header's name", isHeaderName);
const path = matching('a path', (each) => /^\/[!-~]{0,1023}$/.test(each));
const url = matching('an http or https URL', (each) =>
  /^https?:\/\/[\w.-]+(:\d{1,5})?([/?][!-~]{0,1023})?$/.test(each),
);
const ranges = listOf(matching('addresses or ranges such as 192.168.1.0/24', isAddressRange));
/** Traefik computes the hash for every request, and a bcrypt cost above 14 takes it more than a second. */
const users = listOf(
  matching(
    'NAME:HASH as htpasswd writes it, with a bcrypt cost of at most 14',
    (each) => /^[ -9;-~]{1,128}:[!-9;-~]{1,256}$/.test(each) && !/:\$2.?\$(1[5-9]|[2-9]\d)\$/.test(each),
  ),
);

type Settings = Readonly<Record<string, SettingType>>;

const all = (type: SettingType, names: string): Settings =>
  Object.fromEntries(names.match(/\S+/g)?.map((name) => [name, type]) ?? []);
const under = (parent: string, settings: Settings): Settings =>
  Object.fromEntries(Object.entries(settings).map(([name, type]) => [`${parent}.${name}`, type]));

const ipStrategy = under('ipStrategy', { depth: count, excludedIPs: ranges, ipv6Subnet: count });
const sourceCriterion = under('sourceCriterion', { ...ipStrategy, requestHeaderName: header, requestHost: flag });

interface Kind {
  readonly guard?: Guard;
  readonly required?: readonly string[];
  /** A `*` stands for a header's name. */
  readonly settings: Settings;
}

export const middlewareKinds: Readonly<Record<string, Kind>> = {
  addPrefix: { required: ['prefix'], settings: { prefix: path } },
  basicAuth: {
    guard: 'password',
    required: ['users'],
    settings: { users, realm: text, removeHeader: flag, headerField: header },
  },
  buffering: { guard: 'size limit', settings: all(count, 'maxRequestBodyBytes maxResponseBodyBytes') },
  compress: {
    settings: {
      ...all(listOf(text), 'excludedContentTypes includedContentTypes encodings'),
      minResponseBodyBytes: count,
      defaultEncoding: text,
    },
  },
  forwardAuth: {
    guard: 'sign-in',
    required: ['address'],
    settings: {
      ...all(url, 'address authSigninURL'),
      ...all(flag, 'trustForwardHeader preserveLocationHeader preserveRequestMethod forwardBody'),
      ...all(listOf(header), 'authResponseHeaders authRequestHeaders'),
      ...all(count, 'maxBodySize maxResponseBodySize'),
      addAuthCookiesToResponse: listOf(text),
      authResponseHeadersRegex: regexp,
      headerField: header,
    },
  },
  headers: {
    settings: {
      ...all(
        text,
        `customRequestHeaders.* customResponseHeaders.* sslProxyHeaders.* customFrameOptionsValue customBrowserXSSValue
        contentSecurityPolicy contentSecurityPolicyReportOnly publicKey referrerPolicy permissionsPolicy featurePolicy sslHost`,
      ),
      ...all(
        flag,
        `accessControlAllowCredentials addVaryHeader stsIncludeSubdomains stsPreload forceSTSHeader frameDeny
        contentTypeNosniff browserXssFilter isDevelopment sslRedirect sslTemporaryRedirect sslForceHost`,
      ),
      ...all(
        listOf(text),
        `accessControlAllowHeaders accessControlAllowMethods accessControlAllowOriginList accessControlExposeHeaders
        allowedHosts hostsProxyHeaders`,
      ),
      ...all(count, 'accessControlMaxAge stsSeconds'),
      accessControlAllowOriginListRegex: listOf(regexp),
    },
  },
  inFlightReq: { guard: 'rate limit', required: ['amount'], settings: { amount: count, ...sourceCriterion } },
  ipAllowList: {
    guard: 'allowlist',
    required: ['sourceRange'],
    settings: { sourceRange: ranges, rejectStatusCode: count, ...ipStrategy },
  },
  rateLimit: {
    guard: 'rate limit',
    required: ['average'],
    settings: { average: count, burst: count, period: duration, ...sourceCriterion },
  },
  redirectRegex: { required: ['regex'], settings: { regex: regexp, replacement: text, permanent: flag } },
  redirectScheme: {
    required: ['scheme'],
    settings: { scheme: matching('http or https', (each) => /^https?$/.test(each)), port: text, permanent: flag },
  },
  replacePath: { required: ['path'], settings: { path } },
  replacePathRegex: { required: ['regex'], settings: { regex: regexp, replacement: text } },
  retry: { required: ['attempts'], settings: { attempts: count, initialInterval: duration } },
  stripPrefix: { required: ['prefixes'], settings: { prefixes: listOf(path), forceSlash: flag } },
  stripPrefixRegex: { required: ['regex'], settings: { regex: listOf(regexp) } },
};

/** Traefik ignores the case of names. */
const spellingIn = (names: readonly string[], given: string): string | undefined =>
  names.find((name) => name.toLowerCase() === given.toLowerCase());

/** The middleware with Traefik's own spellings, or why a site can't have it. The reason quotes no value. */
export function checkedMiddleware(given: SiteMiddleware): SiteMiddleware | string {
  const kind = spellingIn(Object.keys(middlewareKinds), given.kind.replace(/^ipwhitelist$/i, 'ipAllowList')) ?? '';
  const { settings: types, required = [] } = middlewareKinds[kind] ?? {};
  if (types === undefined) return `Shoal's ingress has no middleware of the kind ${given.kind}`;
  const settings: Record<string, string | readonly string[]> = {};
  for (const [givenName, value] of Object.entries(given.settings)) {
    const [name, type] = settingNamed(types, givenName) ?? [];
    if (name === undefined || type === undefined) return `Shoal's ingress has no setting ${kind}.${givenName}`;
    const items = type.isList ? itemsOf(value) : [value].flat();
    const isValid = items.every((item) => type.read(item) !== undefined) && (type.isList || items.length === 1);
    if (!isValid) return `${kind}.${name} must be ${type.expected}`;
    if (items.length > 0) settings[name] = type.isList ? items : (items[0] ?? '');
  }
  const missing = required.find((name) => settings[name] === undefined);
  if (missing !== undefined) return `${kind}.${missing} is missing or empty`;
  if (kind !== 'compress' && Object.keys(settings).length === 0) return `${kind} has no settings`;
  return { kind, settings };
}

function settingNamed(types: Settings, given: string): [string, SettingType | undefined] | undefined {
  const [, parent, headerName = ''] = /^(\w+)\.(.+)$/.exec(given) ?? [];
  const pattern = spellingIn(Object.keys(types), `${parent}.*`);
  if (pattern !== undefined)
    return isHeaderName(headerName) ? [pattern.replace('*', headerName), types[pattern]] : undefined;
  const name = spellingIn(Object.keys(types), given);
  return name === undefined ? undefined : [name, types[name]];
}

/** A label separates the items of a list with commas. */
export const itemsOf = (value: string | readonly string[] = []): string[] =>
  (typeof value === 'string' ? value.split(',') : value).flatMap((item) => item.trim() || []);

/** A checked middleware in the format of Traefik's file provider. */
export function traefikMiddleware({ kind, settings }: SiteMiddleware): object {
  const root: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(settings)) {
    const [, type] = settingNamed(middlewareKinds[kind]?.settings ?? {}, name) ?? [];
    const steps = name.split('.');
    const last = steps.pop() ?? '';
    let parent = root;
    for (const step of steps) parent = (parent[step] ??= {}) as Record<string, unknown>;
    parent[last] = typeof value === 'string' ? type?.read(value) : value;
  }
  return { [kind]: root };
}

/** The regular expressions in a checked middleware. */
export const regexpsIn = ({ kind, settings }: SiteMiddleware): string[] =>
  Object.entries(settings).flatMap(([name, value]) =>
    middlewareKinds[kind]?.settings[name]?.read === regexp.read ? value : [],
  );

/** What a checked middleware guards with. An allowlist of all IPv4 addresses is no guard. */
export function guardOf({ kind, settings }: SiteMiddleware): Guard | undefined {
  const admitsAll = itemsOf(settings['sourceRange']).some((range) => parseSubnet(range)?.prefix === 0);
  return admitsAll ? undefined : middlewareKinds[kind]?.guard;
}

/** Whether an allowlist has this IPv4 address. */
export const admits = ({ settings }: SiteMiddleware, ip: string): boolean =>
  itemsOf(settings['sourceRange']).some((range) => {
    const subnet = parseSubnet(range);
    return subnet === null ? range === ip : contains(subnet, ip);
  });

/**
 * Traefik can reach every project, and shows visitors what a sign-in server answers. So a project may name only its own
 * Services, or a domain that proves with its certificate to be no pod of another project. Null for any other address.
 */
export function confinedTo(namespace: string, middleware: SiteMiddleware): SiteMiddleware | null {
  if (middleware.kind !== 'forwardAuth') return middleware;
  const given = String(middleware.settings['address']);
  const [, scheme, host = '', rest] = /^(https?):\/\/([^:/?]+)(.*)$/.exec(given) ?? [];
  if (scheme === 'https' && /\.[a-z]{2,}$/i.test(host) && !/\.(svc|local)$/i.test(host)) return middleware;
  if (!/^[a-z][a-z\d-]*$/.test(host)) return null;
  // The final dot spares each request the lookups in the search domains.
  const address = `${scheme}://${host}.${namespace}.svc.${clusterDomain}.${rest}`;
  return { ...middleware, settings: { ...middleware.settings, address } };
}
