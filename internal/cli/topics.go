package cli

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/manual"
)

// printManual prints the page or section of the installed manual that a reference names.
func printManual(cmd *cobra.Command, reference string) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the manual: %w", err)
	}
	pages, err := manual.Beside(program)
	if err != nil {
		return &Failure{Err: err, Exit: ExitFailed}
	}

	text, err := manual.Read(pages, reference)
	if err != nil {
		return &Failure{Err: err, Exit: ExitUsage}
	}
	_, err = fmt.Fprint(cmd.OutOrStdout(), text)
	return err
}

// helpTopics returns the pages of `doproxy help TOPIC`. They cover tasks that are set in a file or that span several commands, so
// that a search of --help finds them.
func helpTopics() []*cobra.Command {
	return []*cobra.Command{
		{Use: "configuration", Short: "The keys of a pool file, and how to change them", Long: configurationTopic},
		{Use: "alerting", Aliases: []string{"alerts"}, Short: "Alerts in PagerDuty or Slack, and silences", Long: alertingTopic},
		{Use: "routing", Short: "Host and path routing, sticky sessions and rate limiting", Long: routingTopic},
		{Use: "tls", Short: "HTTPS with automatic TLS certificates, including wildcards", Long: tlsTopic},
		{Use: "deployments", Short: "Zero-downtime deployments from CI/CD, and rollbacks", Long: deploymentsTopic},
		{Use: "workers", Short: "Queue workers, database migrations and scheduled jobs", Long: workersTopic},
		{Use: "availability", Short: "Failover, high availability and disaster recovery", Long: availabilityTopic},
		{Use: "troubleshooting", Short: "Find out what is wrong, and where the logs are", Long: troubleshootingTopic},
	}
}

const configurationTopic = `A pool file describes your pools and the cluster's settings. To change a pool, export it,
edit the file and apply it:

    doproxy pool show web -o yaml > web.yml
    doproxy apply web.yml --dry-run
    doproxy apply web.yml

A pool has the sections template, backend, policy, autoscaling, rollout, healing and
firewall. The cluster has limits, ingress, notifications, load_balancers, defaults,
firewalls and backups.

To see a key's meaning, values and default, name the key or its section:

    doproxy help max_body_mib
    doproxy help rollout.max_surge
    doproxy help backend.rate_limit

The manual lists all keys:

    doproxy help docs/configuration.md`

const alertingTopic = `To see what is wrong now, and the recent alerts:

    doproxy status
    doproxy events --type incident.started --since 1h

Webhooks get one alert when a problem starts, and one when it resolves. The key incidents
is the lowest severity that a webhook gets:

    notifications:
      webhooks:
        - name: pager
          format: pagerduty
          url: https://events.pagerduty.com/v2/enqueue
          routing_key: 0123456789abcdef0123456789abcdef
          incidents: critical
        - name: chat
          format: slack
          url: https://hooks.slack.com/services/T000/B000/XXXX
          incidents: warning

Apply the file and send a test. Before planned work, silence the pool:

    doproxy apply cluster.yml
    doproxy webhook test pager
    doproxy silence web --for 2h

The manual has more:

    doproxy help docs/alerting.md`

const routingTopic = `Routing and HTTP options are keys of a pool's backend section:

    name: web
    min: 2
    template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}
    backend:
      hosts: [www.example.com]                  # host-based routing
      paths: [/shop]                            # path-based routing
      routes: [{match: {methods: [POST]}}]      # by method, header or query
      sticky_cookie: SRV                        # sticky sessions (affinity)
      rate_limit: {requests: 100, period: 10s}  # per client and load balancer

To change an existing pool, export it, edit the file and apply it:

    doproxy pool show web -o yaml > web.yml
    doproxy apply -f web.yml

The manual lists all keys:

    doproxy help docs/configuration.md`

const tlsTopic = `With ingress.https, the cluster obtains and renews TLS certificates from Let's Encrypt.
An empty https section covers the hosts of all pools. To choose the names, list them:

    ingress:
      https:
        names: [example.com, "*.example.com"]

A wildcard certificate requires that DigitalOcean hosts the domain's DNS. Add these keys
to your existing ingress section, because apply replaces the section as a whole:

    doproxy backup --allow-incomplete -f cluster.yml   # export, then edit
    doproxy apply -f cluster.yml
    doproxy https list              # certificates, expiry dates and errors

To use your own certificate, store it in the cluster. All load balancers then serve it:

    doproxy https add origin.pem --key-file origin.key

The manual has more:

    doproxy help docs/https.md`

const deploymentsTopic = `Deploy a container image, or change a pool's template (such as its size or user data) and
apply the file. A rolling update replaces the droplets, and the command waits for the result:

    doproxy deploy web ghcr.io/acme/shop:v2
    doproxy apply -f web.yml
    doproxy apply -f web.yml --image web=ghcr.io/acme/shop:v3  # both together
    doproxy rollout history web  # releases and their outcomes
    doproxy rollback web         # return to the last release that worked

In CI/CD, set DOPROXY_SERVER, DOPROXY_CA_FILE and DOPROXY_API_TOKEN. The manual has more:

    doproxy help docs/ci-cd.md        # tokens and exit codes
    doproxy help docs/deployments.md  # canary releases`

const workersTopic = `A worker is a pool that gets no requests. It runs a background process, such as Sidekiq or
Celery. Link it to your web pool, so that both share their image, variables and secrets:

    pools:
      - name: web
        min: 2
        template:
          container:
            image: ghcr.io/acme/shop:v1
            release_command: [bin/rails, "db:migrate"]  # once for each release
      - name: jobs
        worker: true
        min: 1
        template:
          container: {from: web, command: [bundle, exec, sidekiq]}

A deploy then runs the migration and updates both pools:

    doproxy apply pools.yml
    doproxy deploy web ghcr.io/acme/shop:v2
    doproxy logs jobs --app

More about workers, and about jobs that run on a cron schedule:

    doproxy help docs/containers.md#queue-workers
    doproxy help docs/jobs.md`

const availabilityTopic = `For high availability, run three load balancers to tolerate one failure, or five to
tolerate two. A reserved IP (floating IP) fails over to a healthy node automatically.

    doproxy launch --region nyc3 --nodes 3
    doproxy cluster member list     # failure tolerance
    doproxy node drain lb-2         # maintenance without downtime

For disaster recovery:

    doproxy backup --secrets -f backup.yml  # run this regularly
    doproxy launch --name NAME              # replace lost load balancers
    doproxy cluster recover                 # recover from quorum loss manually
    doproxy restore -f backup.yml           # pools, settings and certificates

The manual has more:

    doproxy help docs/disaster-recovery.md`

const troubleshootingTopic = `Start troubleshooting with status, which lists current problems and how to fix them:

    doproxy status
    doproxy status web              # one pool, its droplets and health checks
    doproxy logs web --app          # the application's output
    doproxy events --since 1h       # recent changes
    doproxy rollout status web      # a stuck deployment
    doproxy https list              # a missing or expiring TLS certificate
    doproxy verify                  # drift at DigitalOcean or in HAProxy
    doproxy ui                      # login link for the web UI

On a load balancer:

    doproxy agent --check           # validate doproxy.yml
    journalctl -u doproxy -u haproxy

The manual has more:

    doproxy help docs/troubleshooting.md`
