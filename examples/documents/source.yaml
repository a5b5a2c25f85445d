# Each row of shares is a relationship. See docs/build/source-from-postgresql.md.
name: app
rules:
  - gives: document#viewer@user
    table: shares
    resource: document
    subject: login
