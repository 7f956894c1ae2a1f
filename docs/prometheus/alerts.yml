# Alert rules for Stead. Severity page: requests fail, or will after one more failure. Severity ticket: act this week.
# Alerts name the process: by the label id, or by the label instance, in which GET /v1/targets has the id.
# If one Prometheus has several clusters, give their scrape jobs a label "cluster": the rules keep them apart by it.
# In a cluster with several services, an alert about one of them has the label "service".
groups:
  - name: stead-control
    rules:
      - alert: SteadNoLeader
        # The second part is for clusters of which no member responds any more, the third one if there is no other cluster.
        expr: sum by (cluster) (stead_control_leader) < 1 or max by (cluster) (last_over_time(stead_control_leader[6h])) * 0 unless sum by (cluster) (stead_control_leader) or absent(stead_control_leader) * 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: The control plane has no leader.
          description: >-
            Proxies continue with the ring that they have, but nothing can change. Run `stead doctor`.{{ with printf "max by (member) (stead_control_member_alive{cluster='%s'}) == 0" $labels.cluster | query | sortByLabel "member" }} Members that do not respond:{{ range . }} {{ .Labels.member }}{{ end }}.{{ end }}
      - alert: SteadMemberDown
        expr: max by (cluster, member) (stead_control_member_alive) == 0
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: Member {{ $labels.member }} does not respond to the other members.
          description: It has ended, hangs, or is cut off. Start it again, or replace it.
      - alert: SteadMemberOutOfTouch
        expr: stead_control_in_touch == 0
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: Member {{ $labels.instance }} has no contact with a leader.
          description: The member is cut off from the others, or there is no majority.
      - alert: SteadQuorumAtRisk
        expr: (stead_control_voters_alive and stead_control_leader == 1) <= floor(stead_control_voters / 2) + 1 and stead_control_voters > 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: If one more member is lost, the control plane loses its majority.
          description: >-
            Start the missing member, or replace it.{{ with printf "max by (member) (stead_control_member_alive{cluster='%s'}) == 0" $labels.cluster | query | sortByLabel "member" }} Members that do not respond:{{ range . }} {{ .Labels.member }}{{ end }}.{{ end }}
      - alert: SteadMemberNotFollowing
        expr: stead_control_following == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Member {{ $labels.instance }} does not follow the log.
          description: Its disk may be full or slow.
      - alert: SteadMemberDiskLow
        expr: stead_control_disk_free_bytes / stead_control_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The disk of member {{ $labels.instance }} is nearly full.
          description: A member that cannot write its log does not count towards the majority.
      - alert: SteadElectionsRepeat
        expr: changes(stead_control_term[10m]) > 3
        labels: {severity: ticket}
        annotations:
          summary: The control plane's leader changes often.
          description: Check the network between the members, and the latency of their disks.
      - alert: SteadControlSlow
        expr: histogram_quantile(0.99, sum by (cluster, le) (rate(stead_control_request_duration_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The control API is slow.
          description: One request in a hundred takes longer than a second.

  - name: stead-ring
    rules:
      - alert: SteadSlotsRecovering
        expr: max by (cluster, service) (stead_ring_slots_recovering) > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: After a restore, slots wait for nodes that have not reported what they hold.
          description: Start the nodes that `stead cluster show` names, or give up their state with `stead nodes remove --force`.
      - alert: SteadSnapshotsFail
        expr: increase(stead_snapshot_failures_total[2h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: Member {{ $labels.instance }} cannot save snapshots.
          description: Check the disk of its --snapshot-dir.
      - alert: SteadSlotsUnassigned
        expr: max by (cluster, service) (stead_ring_slots_unassigned) > 0 and max by (cluster, service) (stead_ring_version) > 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} slots have no node."
          description: Requests for their keys get 503 slot_unassigned.
      - alert: SteadSlotsOneCopy
        expr: max by (cluster, service) (stead_slots_degraded{copies="1"}) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} slots have only one copy left."
          description: >-
            If its node fails, too, requests for their keys fail. `stead slots` says when other nodes copy the slots. {{ with printf "max by (id) (stead_problem{role='node',kind='down',cluster='%s',service='%s'})" $labels.cluster $labels.service | query | sortByLabel "id" }}Nodes that are down:{{ range . }} {{ .Labels.id }}{{ end }}.{{ end }}
      - alert: SteadSlotsDegraded
        expr: max by (cluster, service) (stead_slots_degraded) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Slots have had fewer copies than they should for 15 minutes.
          description: >-
            Other nodes should have copied them by now. `stead slots` says what prevents that. {{ with printf "max by (id) (stead_problem{role='node',kind='down',cluster='%s',service='%s'})" $labels.cluster $labels.service | query | sortByLabel "id" }}Nodes that are down:{{ range . }} {{ .Labels.id }}{{ end }}.{{ end }}
      - alert: SteadEvictionsHeld
        expr: max by (cluster, service) (stead_ring_changes_held) > 0
        labels: {severity: page}
        annotations:
          summary: Many nodes vanished at once; the eviction governor keeps their slots assigned to them.
          description: >-
            Bring the nodes back, or run `stead nodes drain` for those that are lost. {{ with printf "max by (id) (stead_problem{role='node',kind='down',cluster='%s',service='%s'})" $labels.cluster $labels.service | query | sortByLabel "id" }}Nodes that are down:{{ range . }} {{ .Labels.id }}{{ end }}.{{ end }}
      - alert: SteadChangesWait
        expr: min by (cluster, service) (stead_ring_changes_pending) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A change of the ring has been waiting for five minutes.
          description: See `stead ring history`.
      - alert: SteadNodeDown
        expr: max by (cluster, service, id) (stead_problem{role="node", kind="down"}) unless max by (cluster, service, id) (stead_problem{role="node", kind="unhealthy"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: Node {{ $labels.id }} is down.
          description: Its process has ended, hangs, or is cut off. Start it again, or remove it. With state managed, followers in sync serve its slots.
      - alert: SteadNodeUnhealthy
        expr: max by (cluster, service, id) (stead_problem{role="node", kind="unhealthy"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: Node {{ $labels.id }} runs, but cannot serve.
          description: The service behind its sidecar fails its health check, or its disk hangs. `stead doctor` has the node's own words.
      - alert: SteadCutOff
        expr: max by (cluster, service, role, id) (stead_problem{kind="cut_off"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The {{ $labels.role }} {{ $labels.id }} runs, but is cut off from most of the others.
          description: Others have taken over if they can. Check the firewall and the routes of its machine. `stead doctor` says who cannot connect.
      - alert: SteadLinkBroken
        expr: max by (cluster, service, id) (stead_problem{role="node", kind="broken_link"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: A node or proxy cannot connect to node {{ $labels.id }}.
          description: This does not heal by itself. Slots lack a copy, or requests fail. `stead doctor` names both ends.
      - alert: SteadSlotsStranded
        expr: max by (cluster, service, node) (stead_slots_stranded) > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} slots are not served, because they wait for {{ $labels.node }}."
          description: No other node has their state. Requests for their keys get 503 until the node is back with its data.
      - alert: SteadRingSkewed
        expr: max by (cluster, service) (stead_ring_skew_ratio) > 2
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: A node holds more than twice its share of the slots.
          description: "`stead doctor` names it. Run `stead ring rebalance`. With state none, slots that move leave their state behind."

  - name: stead-proxies
    rules:
      - alert: SteadProxyDown
        expr: max by (cluster, id) (stead_problem{role="proxy", kind="down"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: Proxy {{ $labels.id }} is down.
          description: It was not stopped as intended. Start it again. The alert ends after 10 minutes, when the cluster forgets the proxy.
      - alert: SteadProxyBehind
        expr: max by (cluster, service, id) (stead_problem{role="proxy", kind="behind"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: Proxy {{ $labels.id }} uses an old ring.
          description: Check that it can reach the control members.
      - alert: SteadProxyRefusesRing
        expr: max by (cluster, service, id) (stead_problem{role="proxy", kind="refuses_ring"})
        labels: {severity: page}
        annotations:
          summary: Proxy {{ $labels.id }} refuses the cluster's ring.
          description: Its --keys rules differ from the cluster's, or its version is too old for them.
      - alert: SteadDNSFailsOpen
        expr: max by (cluster) (stead_dns_fail_open) == 1
        for: 10s
        labels: {severity: page}
        annotations:
          summary: Fewer than half of the proxies are alive; DNS answers with all of them.
          description: >-
            See `stead proxies`. {{ with printf "max by (id) (stead_problem{role='proxy',kind='down',cluster='%s'})" $labels.cluster | query | sortByLabel "id" }}Proxies that are down:{{ range . }} {{ .Labels.id }}{{ end }}.{{ end }}
      - alert: SteadFloatingAddressUnheld
        expr: max by (cluster, address) (stead_floating_address_held) == 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: No proxy has the floating address {{ $labels.address }}.
          description: Clients that use it get no response. `stead doctor` says why, if the proxies know.
      - alert: SteadProxyErrors
        expr: sum by (cluster, service) (rate(stead_proxy_requests_total{code="5xx"}[5m])) / sum by (cluster, service) (rate(stead_proxy_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: page}
        annotations:
          summary: More than one request in a hundred fails.
          description: The dashboard's row Requests shows the problem codes.
      - alert: SteadSlow
        expr: max by (cluster, service, role, id) (stead_traffic_slow) == 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: The {{ $labels.role }} {{ $labels.id }} pauses again and again.
          description: "`stead top` says for how long, and which keys are busy. Check CPU, disk and network of its machine."
      - alert: SteadNodeDiskHangs
        expr: stead_node_canary_seconds > 1
        for: 5s
        labels: {severity: page}
        annotations:
          summary: A write to the disk of node {{ $labels.instance }} takes more than a second.
          description: If the disk hangs for as long as the node's ttl, the node counts as down, so that requests do not hang.
      - alert: SteadNodeDiskFull
        expr: stead_node_disk_full == 1
        labels: {severity: page}
        annotations:
          summary: A disk of node {{ $labels.instance }} or of its service is nearly full.
          description: Writes may get 507 until its slots have moved. `stead doctor` names the directory.
      - alert: SteadReplicasDiffer
        expr: stead_node_slots_differing > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Replicas on node {{ $labels.instance }} differ from those on other nodes.
          description: "`stead slots check` repairs what it can, and says how to decide on the rest."
      - alert: SteadNodeRepairedDamage
        expr: stead_node_recent_repairs > 0
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.instance }} has found damaged files within the last day.
          description: "`stead doctor` names them, and the slots that are not whole yet. Replace the disk if that happens again."
      - alert: SteadWebhookBehind
        expr: max by (cluster, service, webhook) (stead_webhook_lag_seconds) > 300
        labels: {severity: ticket}
        annotations:
          summary: Webhook {{ $labels.webhook }} does not accept events.
          description: Events are sent in order, and repeated until history no longer has them.
      - alert: SteadCertificateExpires
        expr: stead_certificate_expires_timestamp_seconds - time() < 7 * 86400 unless (stead_certificate_overdue_timestamp_seconds > time() and on (cluster) stead_control_renews_certificates == 1)
        labels: {severity: ticket}
        annotations:
          summary: The certificate of {{ $labels.instance }} expires within a week.
          description: It is not renewed on schedule. Replace its files; the running process reads them again.
      - alert: SteadDomainNotRenewed
        expr: max by (cluster, service, host) (last_over_time(stead_domain_unrenewed_expires_timestamp_seconds[2m]))
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: The certificate of {{ $labels.host }} is not renewed.
          description: stead domains says why, and when it expires.
      - alert: SteadDomainsFail
        expr: max by (cluster, service) (last_over_time(stead_domains{state="failed"}[2m])) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Hosts get no certificate, or a proxy cannot serve theirs.
          description: stead domains says which, and why.
      - alert: SteadRolloutStopped
        expr: max by (cluster, service) (stead_rollouts_stopped) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: A release has not started for some keys, so its rollout has stopped.
          description: stead programs shows the program's output.
      - alert: SteadNodeBeatsFail
        expr: rate(stead_node_beat_failures_total[2m]) > 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: The control plane does not accept the beats of node {{ $labels.instance }}.
          description: The node is down after its ttl.
      - alert: SteadAlarmsLate
        expr: sum by (cluster, service) (stead_node_alarms_late) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: For 10 minutes, {{ $value }} keys have not got their alarms in time.
          description: The service hangs or is too slow, for one key or for all. `stead alarms` lists them.
      - alert: SteadAlarmsDead
        expr: sum by (cluster, service) (stead_node_alarms_dead) > 0
        labels: {severity: ticket}
        annotations:
          summary: The service has failed all attempts of {{ $value }} alarms.
          description: "`stead alarms` has the errors. After the repair, run `stead alarms replay --all`."
      - alert: SteadKeysSuspended
        expr: max by (cluster, service) (stead_keys_suspended) > 0
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} keys are suspended, because the service has died or frozen during their requests."
          description: "`stead keys suspended` names them. After the repair, run `stead keys resume KEY`."
      - alert: SteadFilesNotReplicated
        expr: sum by (cluster, service, instance, kind) (stead_sidecar_unreplicated_files{kind!="healed"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} files that are not replicated ({{ $labels.kind }})."
          description: No other node has their bytes. `stead doctor` names the files, and says what to do.
      - alert: SteadAuditFoundDifference
        expr: increase(stead_sidecar_audit_differences_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: An audit on {{ $labels.instance }} has found a file that differed from the replicated state.
          description: The sidecar has made them equal, and kept the loser. `stead doctor` names the file.
      - alert: SteadAuditLags
        expr: stead_sidecar_audit_oldest_seconds > 1500
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has writes that no audit has covered for {{ $value | humanizeDuration }}."
          description: "`stead slots check` audits at once, and says what is in the way."
      - alert: SteadArchiveLags
        expr: max by (cluster, service) (stead_archive_lag_seconds) > 300 or max by (cluster, service) (stead_archive_nodes_failing) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: Changes do not reach the archive.
          description: The nodes keep them up to --archive-hold; then the archive gets a gap. `stead archive status` names the nodes and the cause.
      - alert: SteadArchiveGap
        expr: max by (cluster, service) (stead_archive_gaps) > min_over_time(max by (cluster, service) (stead_archive_gaps)[1h:1m])
        labels: {severity: ticket}
        annotations:
          summary: The archive has got a gap.
          description: Some keys cannot return to some moments. `stead archive status` has the times and the reason.
      - alert: SteadArchiveDrillFailed
        expr: max by (cluster, service) (stead_archive_drill_keys_different) > 0
        labels: {severity: ticket}
        annotations:
          summary: "In a drill, {{ $value }} keys differed from the archive."
          description: The nodes upload their slots again. Then run `stead archive drill`.
      - alert: SteadArchiveDegraded
        expr: max by (cluster, service) (stead_archive_findings) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "For 30 minutes, the archive has had {{ $value }} problems."
          description: "`stead archive status` says what to do."
      - alert: SteadNotScraped
        expr: up == 0 and on (cluster, service, job, instance, stead_role) last_over_time(stead_build_info[1d])
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Prometheus cannot collect the metrics of {{ $labels.instance }}.
          description: Alerts about its disk and certificate are silent until it can. If the process no longer exists, remove it from the cluster. If it was a member, also remove it from the configuration of Prometheus.
      - alert: SteadBuildsDiffer
        expr: count by (cluster) (count by (cluster, version, revision) (stead_build_info)) > 1
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: Processes of different builds have been running for a day.
          description: Finish the upgrade. `stead doctor` lists the builds.
