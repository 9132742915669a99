// Timings of the HorizontalPodAutoscaler. Most are Kubernetes' defaults, which existing manifests are tuned for.

export const autoscalerLimits = {
  /** Time between evaluations of one autoscaler. */
  syncPeriodMs: 15_000,
  /**
   * The timeout for reading one metric from a metrics adapter. It is long, because the adapter may first have to wait
   * for its own data source to time out.
   */
  metricTimeoutMs: 30_000,
  /** By default, scale down only to the highest recommendation of this window, so that brief lulls don't count. */
  scaleDownWindowSeconds: 300,
  /** By default, a metric within this share of its target causes no scaling. */
  tolerance: '0.1',
  /** In a pod this young, CPU that was used before it became ready is start-up work, not load. */
  cpuInitializationMs: 300_000,
  /** A pod that has been unready since this soon after its start was never ready. */
  initialReadinessMs: 30_000,
  /** Recommendations and changes remembered per autoscaler: twice what the longest window, an hour, holds. */
  historyMax: 480,
} as const;
