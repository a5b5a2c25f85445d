# Each row of shares is a relationship. See docs/postgres-source.md.
name: app
rules:
  - gives: document#viewer@user
    table: shares
    resource: document
    subject: login
