// The tags that say where a snapshot comes from.

export const clusterTag = (id: string): string => `shoal-cluster=${id}`;
export const volumeTag = (name: string): string => `shoal-volume=${name}`;
