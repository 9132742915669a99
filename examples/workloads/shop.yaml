# Searches for orders that shop.mjs loses or doubles. It needs neither root nor Docker:
#
#     shoal sim explore examples/workloads/shop.yaml --runs 2
duration: 5s
nodes:
  - {name: web, labels: {role: web}}
  - {name: data, labels: {role: data}}
manifests: [manifests.yaml]
images:
  - {match: shop, program: shop.mjs}
  - {match: store, program: store.mjs}
workload:
  add: POST http://shop/orders/{key} {value}
  read: GET http://shop/orders/{key}
