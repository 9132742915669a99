// Shares a node's CPU as the kernel does: by the weights that requests give, and never beyond a limit.

export interface CpuClaim {
  readonly weight: number;
  /** In cores. */
  readonly limit: number;
  readonly demand: number;
}

/** The cores that each claim could use, while the others take what they demand or are due. */
export function availableCores(cores: number, claims: readonly CpuClaim[]): number[] {
  const wanted = ({ demand, limit }: CpuClaim): number => Math.min(demand, limit);
  const modestFirst = claims.toSorted((a, b) => wanted(a) / a.weight - wanted(b) / b.weight);
  const allWeight = claims.reduce((sum, { weight }) => sum + weight, 0);
  return claims.map((own) => {
    let left = cores;
    let weight = allWeight;
    for (const other of modestFirst) {
      if (other === own) continue;
      if (wanted(other) > (left * other.weight) / weight) break;
      left -= wanted(other);
      weight -= other.weight;
    }
    return Math.min(own.limit, (left * own.weight) / weight);
  });
}
