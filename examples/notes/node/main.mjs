// The notes service of docs/first-application.md.
import { createApp } from "./app.mjs";
import { connect } from "./permissions.mjs";

const { AUTHZ_URL = "http://127.0.0.1:8080", PEMBA_TOKEN, PORT = 8081 } = process.env;
createApp(connect(AUTHZ_URL, PEMBA_TOKEN)).listen(PORT, "127.0.0.1");
