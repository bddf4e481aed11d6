channels:
  - name: hook
    webhook:
      url: http://127.0.0.1:5678/hook
  - name: first
    webhook:
      url: http://127.0.0.1:5678/first
  - name: second
    webhook:
      url: http://127.0.0.1:5678/second
  - name: on-call
    rotation:
      members: [first, second]
      start: '2027-01-04 09:00'
  - name: customer
    webhook:
      url: http://127.0.0.1:5678/customer
    report:
      every: monthly
      labels: {customer: acme}
      only: true
  - name: mail
    email:
      to: [ops@mail_relay.example]
routes:
  - name: equal
    match:
      labels: {team: shop}
    to: [on-call]
  - name: unequal
    match:
      labels: ['env!=dev,test']
    to: [hook]
  - name: matching
    match:
      labels: ['team=~data|db.*']
    to: [mail]
  - name: not-matching
    match:
      labels: ['team!=shop', 'cluster!~staging|dev']
    to: [hook]
monitors:
  - name: api
    http:
      url: http://127.0.0.1:5678/health
      header:
        X-Forwarded-Host: internal.shop.example.com
    every: 2s
    labels: {customer: acme, team: shop}
  - name: login
    http:
      url: http://127.0.0.1:5678/login
      method: POST
      body: pwd=Secret
  - name: word
    http:
      url: http://127.0.0.1:5678/echo
      method: POST
      body: keep
  - name: slash
    http:
      url: https://svc:/Secret@shop.example.com/
    paused: true
heartbeats:
  - name: backup
    every: 400d
