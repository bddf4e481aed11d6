channels:
  - name: hook
    webhook:
      url: http://127.0.0.1:5678/hook
      header:
        X-Pass: short
  - name: chat
    teams:
      url: http://127.0.0.1:5678/teams
routes:
  - name: shop
    match:
      labels: {team: shop}
    to: [hook]
  - name: staging
    match:
      labels: {env: staging}
    to: [nobody]
  - name: neither
    match:
      labels: ['env!=dev|test', 'team=data']
    to: [chat]
monitors:
  - name: api
    http:
      url: http://127.0.0.1:5678/health
      not_contains: [Fatal error]
    every: 2s
    labels: {team: shop}
  - name: key
    http:
      url: http://127.0.0.1:5678/key
      basic: 'sample_key:'
      header:
        X-Pass: short
    labels: {env: staging}
  - name: rpc
    http:
      url: http://127.0.0.1:5678/rpc
      method: POST
      body: '{"params": ["admin", "correct-horse"]}'
    labels: {env: staging}
  - name: socket
    ws:
      url: ws://127.0.0.1:5678/socket
      send: '{"access_token": "correct-horse"}'
    paused: true
  - name: login
    multistep:
      url: http://127.0.0.1:5678
      steps:
        - name: submit
          url: /login
          form: {username: probe, pin: '1234'}
    labels: {env: staging}
heartbeats:
  - name: backup
    every: 400d
    labels: {team: shop}
  - name: nightly
    every: 400d
    labels: {team: shop}
  - name: preview
    every: 400d
    labels: {env: staging}
