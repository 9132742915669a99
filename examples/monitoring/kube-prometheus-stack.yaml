# Values for the chart kube-prometheus-stack. Each Shoal peer does the work of these programs, so they have no pods to
# scrape. This also removes their alerts, of which three critical ones would fire for good.
kubeControllerManager: { enabled: false }
kubeScheduler: { enabled: false }
kubeProxy: { enabled: false }
kubeEtcd: { enabled: false }
coreDns: { enabled: false }
