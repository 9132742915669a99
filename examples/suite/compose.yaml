# The project of docs/simulating/test-suites.md:
#
#     shoal sim run --run-images examples/suite --exit-code-from tests --seeds 50
name: shop
services:
  orders:
    image: python:3.15-slim
    command: python3 /app/orders.py
    volumes: [./orders.py:/app/orders.py:ro]
    healthcheck: {test: test -f /tmp/ready, interval: 1s, start_period: 30s}
  tests:
    image: python:3.15-slim
    command: python3 /app/test_orders.py
    volumes: [./test_orders.py:/app/test_orders.py:ro]
    depends_on:
      orders: {condition: service_healthy}
