# What takes too long for every change: fresh seeds, searches, the trials and newer programs each night, the mutants each week.
name: Scheduled

on:
  schedule:
    - cron: '17 2 * * *'
    - cron: '17 5 * * 0'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  seeds:
    if: github.event.schedule != '17 5 * * 0'
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - name: Simulate 1,000 seeds that no earlier run has had
        run: |
          first=$((1000000 + GITHUB_RUN_NUMBER * 1000))
          npm run sim -- swarm --seeds "$first..$((first + 999))" --jobs 4 --keep-going --save-failures failures
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: failed-seeds
          path: failures/

  mutants:
    if: github.event.schedule != '17 2 * * *'
    strategy:
      fail-fast: false
      matrix:
        area: [raft, gossip, api, scheduler, controllers]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - run: npm run sim -- mutants --area ${{ matrix.area }} --jobs 4

  searches:
    if: github.event.schedule != '17 5 * * 0'
    strategy:
      fail-fast: false
      matrix:
        search: [check, check-names, full-machines, operators, placement-mutants, witness-mutants]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
      - run: npm run search -- ${{ matrix.search }}

  newer-programs:
    if: github.event.schedule != '17 5 * * 0'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install what the tests need
        run: |
          sudo env "PATH=$PATH" .ci/run --install
          sudo apt-get install -y debian-archive-keyring
      - run: sudo env "PATH=$PATH" "DEBIAN_MIRROR=$DEBIAN_MIRROR" npm run test:newer
        env:
          # Ubuntu's apt knows no mirror of Debian, so set this variable of the repository to one's URL.
          DEBIAN_MIRROR: ${{ vars.DEBIAN_MIRROR }}

  trials:
    if: github.event.schedule != '17 5 * * 0'
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install what the trials need
        run: |
          sudo env "PATH=$PATH" .ci/run --install
          sudo apt-get install -y python3-sqlalchemy python3-psycopg2
          npm install --prefix ../drivers pg
          micromamba create --yes --quiet --prefix "$RUNNER_TEMP/gitea" --channel conda-forge --no-deps gitea
          sudo install "$RUNNER_TEMP/gitea/bin/gitea" /usr/local/bin/
      - name: Check out 0.11.0, for the rolling upgrades
        run: |
          git worktree add --detach ../previous 86ac081c
          cd ../previous && npm ci
      - name: Take external-dns out of its pinned image
        run: |
          image=$(grep -rhoE '[a-z0-9.]+/external-dns/external-dns:v[0-9.]+' runtime cluster | head -n 1)
          id=$(docker create "$image")
          sudo docker cp "$id:$(docker inspect -f '{{.Path}}' "$id")" /usr/local/bin/external-dns
      - run: sudo env "PATH=$PATH" SHOAL_PROGRAMS=required "SHOAL_PREVIOUS=$PWD/../previous" "NODE_PATH=$PWD/../drivers/node_modules" npm run trial
      # This benchmark also checks that no photo or row is lost.
      - if: ${{ !cancelled() }}
        run: sudo env "PATH=$PATH" npm run bench large-volumes
