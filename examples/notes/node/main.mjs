// The notes service of docs/start/first-application.md.
import { connect } from "@pemba-authz/pemba/client";

import { createApp } from "./app.mjs";

const { AUTHZ_URL = "http://127.0.0.1:8080", PEMBA_TOKEN, PORT = 8081 } = process.env;
createApp(connect(AUTHZ_URL.split(","), PEMBA_TOKEN)).listen(Number(PORT), "127.0.0.1");
