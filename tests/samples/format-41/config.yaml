channels:
  - name: hook
    webhook:
      url: http://127.0.0.1:5678/hook
      header:
        X-Origin-Verify: 7f3a9c1e5b2d48a6b0c4e8f2
        X-Env: prod
  - name: counter
    webhook:
      url: http://127.0.0.1:5678/counter
      template: '{% set ns = namespace(count=0) %}{% for word in title | split %}{% set ns.count = ns.count + 1 %}{% endfor %}{"text": {{ title }}, "words": {{ ns.count }}}'
  - name: latin1
    webhook:
      url: http://deploy:p%E4ss@127.0.0.1:5678/latin1
  - name: at-sign
    webhook:
      url: http://localhost:5678/hook/a@b
  - name: acme
    webhook:
      url: http://127.0.0.1:5678/acme
    report:
      every: monthly
      labels: {customer: acme}
routes:
  - name: all
    to: [hook, counter, latin1, at-sign]
  - name: not-shop
    match:
      labels: {team!: shop}
    to: [hook]
monitors:
  - name: api
    http:
      url: http://127.0.0.1:5678/health
      header:
        x-vercel-protection-bypass: 0b8e6d4c2a1f3957e7d5c3b1
    every: 2s
    labels: {customer: acme}
  - name: login
    http:
      url: http://127.0.0.1:5678/login
      method: POST
      body: '{"user": "probe", "password": "correct-horse"}'
  - name: latin1
    http:
      url: http://probe:p%E4ss@127.0.0.1:5678/private
  - name: muted
    http:
      url: http://127.0.0.1:5678/broken
    every: 2s
  - name: cache
    redis:
      url: redis://s3cret-of-redis@127.0.0.1:5679
    paused: true
heartbeats:
  - name: backup
    every: 400d
status_pages:
  - name: acme
    title: Acme
    monitors: [api=API, backup=Backups]
maintenance:
  - name: not-shop
    labels: {team!: shop}
    at: '2027-01-03 02:00'
    every: weekly
    for: 1h
