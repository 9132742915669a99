// The condition of a Deployment whose old pod will stop for the new one, as soon as a node has fetched the new images.

export const imageWaitCondition = 'shoal.dev/AwaitingImages';

export const imageWaitReasons = { fetching: 'Fetching', failed: 'FetchFailed' } as const;
