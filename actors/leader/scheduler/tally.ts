// Maps of counts and of sets that drop an entry once it is zero or empty.

export function tally<K>(map: Map<K, number>, name: K, by: number): void {
  const n = (map.get(name) ?? 0) + by;
  if (n === 0) map.delete(name);
  else map.set(name, n);
}

export function setMember<K, V>(map: Map<K, Set<V>>, key: K, value: V, present: boolean): void {
  const members = map.get(key) ?? new Set();
  if (present) members.add(value);
  else members.delete(value);
  if (members.size === 0) map.delete(key);
  else map.set(key, members);
}
