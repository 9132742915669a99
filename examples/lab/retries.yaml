# How much load can six servers carry through the loss of a node, with and without a budget for retries?
#
#   shoal lab retries.yaml   # about 40 s of CPU time

scenario: ../traffic/retry-storm.yaml
policies:
  unlimited: {}
  budget:
    traffic.clients[0].retries: {max: 3, backoff: 100ms, jitter: 100%, budget: 10%}
sweep:
  setting: traffic.clients[0].rate
  values: [150, 300, 450]
seeds: 2
