# A GitHub Actions workflow that gives each pull request a preview at https://shop-pr-NUMBER.pr.example.com.
# Copy it to .github/workflows/, and store the output of this command as the secret SHOAL_PREVIEWS_KUBECONFIG:
#
#     shoal access grant shop-previews --previews 'shop-pr-*' --preview-domains '*.pr.example.com' --ttl 90d --out -
#
# The compose file takes its domain from ${DOMAIN}, and preview.env has the other variables. A branch can change this
# workflow, so keep production's grant in a GitHub environment that only the main branch may use.
name: Preview
on:
  pull_request:
    types: [opened, reopened, synchronize, closed]
permissions:
  contents: read
concurrency:
  group: preview-${{ github.event.number }}
  cancel-in-progress: false
env:
  PREVIEW: shop-pr-${{ github.event.number }}
  DOMAIN: shop-pr-${{ github.event.number }}.pr.example.com
  # The URL of a release's shoal-VERSION.tgz.
  SHOAL_PACKAGE: ${{ vars.SHOAL_PACKAGE }}
defaults:
  run:
    shell: bash
jobs:
  preview:
    # A fork's pull request gets no secrets.
    if: github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - name: Install Shoal
        run: npm install --global --ignore-scripts --allow-remote=root "${SHOAL_PACKAGE:?Set the repository variable SHOAL_PACKAGE}"
      - name: Open, update or close the preview
        env:
          GRANT: ${{ secrets.SHOAL_PREVIEWS_KUBECONFIG }}
          ACTION: ${{ github.event.action }}
        run: |
          export KUBECONFIG=$RUNNER_TEMP/kubeconfig
          (umask 077; printf '%s\n' "${GRANT:?Set the secret SHOAL_PREVIEWS_KUBECONFIG}" > "$KUBECONFIG")

          if [ "$ACTION" = closed ]; then
            exec shoal preview close "$PREVIEW"
          fi
          shoal preview open "$PREVIEW"
          # A preview's data is disposable, so nothing waits for a person or a restore point.
          shoal deploy -p "$PREVIEW" --env-file preview.env --prune --yes --no-restore-point
