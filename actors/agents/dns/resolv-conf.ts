// Reads and writes resolv.conf(5).

export interface ResolverConfig {
  readonly nameservers: readonly string[];
  readonly searches: readonly string[];
  /** `name` or `name:value`. */
  readonly options: readonly string[];
}

/** Skips lines that it doesn't understand, as the C library does. */
export function parseResolvConf(text: string): ResolverConfig {
  const nameservers: string[] = [];
  const options: string[] = [];
  let searches: string[] = [];
  for (const line of text.split('\n')) {
    const [keyword, ...values] = line
      .replace(/[#;].*/, '')
      .trim()
      .split(/\s+/);
    if (keyword === 'nameserver') nameservers.push(...values.slice(0, 1));
    if (keyword === 'options') options.push(...values);
    if (keyword === 'search' || keyword === 'domain') {
      searches = values.map((domain) => domain.replace(/\.$/, '')).filter((domain) => domain !== '');
    }
  }
  return { nameservers, searches, options };
}

export function formatResolvConf({ nameservers, searches, options }: ResolverConfig): string {
  const lines = nameservers.map((address) => `nameserver ${address}`);
  if (searches.length > 0) lines.unshift(`search ${searches.join(' ')}`);
  if (options.length > 0) lines.push(`options ${options.join(' ')}`);
  // The API accepts any text as an option. Don't let one start a line of its own.
  return lines.map((line) => `${line.replace(/\s/g, ' ')}\n`).join('');
}
