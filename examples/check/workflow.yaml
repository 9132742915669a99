# A GitHub Actions workflow that checks every Helm chart of a repository against the branch that a pull request changes.
# Copy it to .github/workflows/. To accept a finding, list it in shoal-waivers.yaml in the chart's folder.
name: Check the charts
on: pull_request
permissions:
  actions: read
  contents: read
  security-events: write
env:
  # The URL of a release's shoal-VERSION.tgz, or its path if you keep that file in the repository.
  # A release's copy of this workflow, shoal-check.yaml, has its own URL here.
  SHOAL_PACKAGE: ${{ vars.SHOAL_PACKAGE }}
defaults:
  run:
    shell: bash
jobs:
  charts:
    runs-on: ubuntu-latest
    outputs:
      folders: ${{ steps.find.outputs.folders }}
    steps:
      - uses: actions/checkout@v5
      - name: Find the charts, without subcharts and libraries
        id: find
        run: |
          folders=()
          while IFS= read -r -d '' file; do
            folder=$(dirname "./$file")
            if [[ $folder == */charts/* && -f ${folder%/charts/*}/Chart.yaml ]]; then continue; fi
            if grep -Eq '^type: *.?library' "$folder/Chart.yaml"; then continue; fi
            folders+=("${folder#./}")
          done < <(git ls-files -z ':(glob)**/Chart.yaml')
          echo "folders=$(node -p 'JSON.stringify(process.argv.slice(1))' -- "${folders[@]}")" >> "$GITHUB_OUTPUT"
  check:
    needs: charts
    if: needs.charts.outputs.folders != '[]'
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        chart: ${{ fromJSON(needs.charts.outputs.folders) }}
    env:
      CHART: ${{ matrix.chart }}
    steps:
      # This checks out the pull request merged into its base, so the first parent is the released version.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 2
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - uses: azure/setup-helm@v4
      - name: Install Shoal
        run: |
          case $SHOAL_PACKAGE in
            *://*.tgz) npm install --global --ignore-scripts --allow-remote=root "$SHOAL_PACKAGE" ;;
            *.tgz) npm install --global --ignore-scripts "$PWD/$SHOAL_PACKAGE" ;;
            *) echo "::error::Set the repository variable SHOAL_PACKAGE to the URL of a release's shoal-VERSION.tgz."; exit 1 ;;
          esac
      - name: Check the change
        run: |
          helm template app "./$CHART" --dependency-update > "$RUNNER_TEMP/changed.yaml"
          flags=(--chart "$CHART" --sarif "$RUNNER_TEMP/check.sarif")
          if [ -f "$CHART/shoal-waivers.yaml" ]; then flags+=(--waivers "$CHART/shoal-waivers.yaml"); fi

          git worktree add --quiet --detach "$RUNNER_TEMP/base" HEAD^1
          if [ ! -f "$RUNNER_TEMP/base/$CHART/Chart.yaml" ]; then
            echo "The chart is new, so there is no upgrade to check."
          elif helm template app "$RUNNER_TEMP/base/$CHART" --dependency-update > "$RUNNER_TEMP/released.yaml"; then
            flags+=(--from "$RUNNER_TEMP/released.yaml")
          else
            echo "::warning::The released chart can't be rendered, so the upgrade is not checked."
          fi

          status=0
          shoal check -f - "${flags[@]}" < "$RUNNER_TEMP/changed.yaml" || status=$?
          if [ "$status" = 3 ]; then
            echo "::warning::Nothing failed, but something was not checked. The report above lists it."
          else
            exit "$status"
          fi
      # A private repository needs code scanning for this step. The verdict doesn't depend on it.
      - uses: github/codeql-action/upload-sarif@v4
        if: always()
        continue-on-error: true
        with:
          sarif_file: ${{ runner.temp }}/check.sarif
          category: shoal/${{ matrix.chart }}
