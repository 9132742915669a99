# A GitHub Actions workflow that crashes a repository's compose project, and its upgrade from the branch that a pull
# request changes. Copy it to .github/workflows/, and put your own steps and looks into "Crash the project".
name: Crash test
on: pull_request
permissions:
  contents: read
env:
  # The URL of a release's shoal-VERSION.tgz, or its path if you keep that file in the repository.
  SHOAL_PACKAGE: ${{ vars.SHOAL_PACKAGE }}
defaults:
  run:
    shell: bash
jobs:
  crash:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      # This checks out the pull request merged into its base, so the first parent is the released version.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 2
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - name: Install Shoal
        run: |
          case $SHOAL_PACKAGE in
            *://*.tgz) npm install --global --ignore-scripts --allow-remote=root "$SHOAL_PACKAGE" ;;
            *.tgz) npm install --global --ignore-scripts "$PWD/$SHOAL_PACKAGE" ;;
            *) echo "::error::Set the repository variable SHOAL_PACKAGE to the URL of a release's shoal-VERSION.tgz."; exit 1 ;;
          esac
      - name: Allow user namespaces
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - name: Build both versions
        run: |
          git worktree add --quiet --detach "$RUNNER_TEMP/released" HEAD^1
          build() {
            cd "$1"
            # Both versions may give their images the same names, so each version's builds get a tag of their own.
            docker compose config --format json | jq --arg tag "$2" '
              .name as $project
              | .services |= with_entries(.value.image //= "\($project)-\(.key)")
              | [.services[] | select(.build).image] as $built
              | (.services[].image | select(IN($built[]))) |= sub("(:[^/:]*)?$"; ":\($tag)")' > crash-test.json
            docker compose --file crash-test.json build --quiet
            docker compose --file crash-test.json pull --quiet --ignore-buildable --policy missing
          }
          (build "$RUNNER_TEMP/released" released)
          (build . changed)
      - name: Crash the project
        run: |
          crash() {
            local report=$RUNNER_TEMP/report/$1
            shift
            mkdir -p "$report"
            timeout 15m shoal sim explore --run-images "$@" --budget 10m \
              --step 'POST http://web:8080/ milk' \
              --look 'http://web:8080/' \
              --out "$report/findings" --junit "$report/junit.xml" --page "$report/why.html"
          }
          status=0
          crash changed crash-test.json || status=$?
          crash upgrade "$RUNNER_TEMP/released/crash-test.json" --upgrade crash-test.json || status=$?
          exit "$status"
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: crash-test
          path: ${{ runner.temp }}/report
