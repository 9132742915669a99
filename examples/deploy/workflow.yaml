# A GitHub Actions workflow that deploys a compose project on each push, and updates its images once a week.
# Copy it to .github/workflows/, and store the output of this command as the secret SHOAL_KUBECONFIG:
#
#     shoal access grant shop-ci --namespace shop --ttl 90d --out -
#
# The job needs no other secret once `shoal compose env import` has stored the project's variables.
# It never passes --yes or --confirm, so a step that would drop a domain or put data at risk fails the job,
# and waits for a person.
# For a preview of each pull request, add preview-workflow.yaml.
name: Deploy
on:
  push:
    branches: [main]
  schedule:
    - cron: '17 3 * * 2'
permissions:
  contents: read
# Let a running deployment finish: one that is cancelled doesn't roll itself back. A waiting job is replaced by the
# next of its group, so the schedule has a group of its own. The project's lock makes the two take turns.
concurrency:
  group: deploy-${{ github.event_name }}
  cancel-in-progress: false
env:
  COMPOSE_PROJECT_NAME: shop
  # The URL of a release's shoal-VERSION.tgz.
  SHOAL_PACKAGE: ${{ vars.SHOAL_PACKAGE }}
defaults:
  run:
    shell: bash
jobs:
  deploy:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - name: Install Shoal
        run: npm install --global --ignore-scripts --allow-remote=root "${SHOAL_PACKAGE:?Set the repository variable SHOAL_PACKAGE}"
      - name: Deploy
        env:
          GRANT: ${{ secrets.SHOAL_KUBECONFIG }}
        run: |
          export KUBECONFIG=$RUNNER_TEMP/kubeconfig
          (umask 077; printf '%s\n' "${GRANT:?Set the secret SHOAL_KUBECONFIG}" > "$KUBECONFIG")

          # With this key, every new image gets a restore point, and waits until that is uploaded.
          config=$(shoal compose config)
          if ! grep -Eq '^  restore_point: required$' <<< "$config"; then
            echo "::error::Add 'x-shoal: {restore_point: required}' to the compose file."
            exit 1
          fi

          if [ "$GITHUB_EVENT_NAME" != schedule ]; then
            exec shoal deploy --rollback-on-failure
          fi
          status=0
          shoal compose outdated || status=$?
          case $status in
            3) echo "::warning::Some images were not checked." ;;
            4) shoal deploy --pull --rollback-on-failure ;;
            *) exit "$status" ;;
          esac
