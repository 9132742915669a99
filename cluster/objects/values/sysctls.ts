// Names of kernel parameters, and which of them a pod may set.

/** A name may use slashes as separators; its dots are then part of a segment, as in sysctl.d(5). */
export function dottedSysctl(name: string): string {
  if (/[./]/.exec(name)?.[0] !== '/') return name;
  return name.replace(/[./]/g, (separator) => (separator === '/' ? '.' : '/'));
}

/** The namespace that confines a parameter's effect. Null if it affects the whole host. */
export function sysctlNamespace(name: string): 'net' | 'ipc' | null {
  const dotted = dottedSysctl(name);
  if (dotted.startsWith('net.')) return 'net';
  return /^(kernel\.(shm|msg|sem$)|fs\.mqueue\.)/.test(dotted) ? 'ipc' : null;
}
