# The project of docs/simulating/tutorial.md:
#
#     shoal sim explore --run-images examples/programs/python --runs 3
services:
  tickets:
    image: python:3.15-slim
    command: python3 -u /app/tickets.py
    volumes: [./tickets.py:/app/tickets.py:ro, data:/data]
  tester:
    image: python:3.15-slim
    depends_on: [tickets]
    volumes: [./tests:/opt/antithesis/test/v1/main:ro]
    entrypoint: [sh, -c]
    command:
      - echo '{"antithesis_setup":{"status":"complete"}}' >> $$ANTITHESIS_OUTPUT_DIR/sdk.jsonl; sleep infinity
volumes:
  data:
