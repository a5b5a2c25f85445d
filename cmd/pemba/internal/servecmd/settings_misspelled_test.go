package servecmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
)

func TestMisspelledVariables(t *testing.T) {
	root := &cobra.Command{}
	root.PersistentFlags().String("data-dir", "", "")
	root.AddCommand(Command(&cli.App{}))
	for name, meant := range map[string]string{
		"KEYFILE": "KEY_FILE", "KEYS_FILE": "KEY_FILE", "key_file": "KEY_FILE", "KEY_FILE_PATH": "KEY_FILE", "DATADIR": "DATA_DIR",
		"PRESHARED_KEY": "GRPC_PRESHARED_KEY", "GRPC_PRESHARED_KEYS": "GRPC_PRESHARED_KEY", "GRPC_PRESHARED_KEY_FILE": "GRPC_PRESHARED_KEY",
		"TLS_CRT": "TLS_CERT", "TLS_CERT_FILE": "TLS_CERT", "CONFIG_FILE": "CONFIG", "OIDC_ISUER": "OIDC_ISSUER", "GRPC_ADDRESS": "GRPC_ADDR",
	} {
		err := misspelledVariables(root, []string{"PEMBA_" + name + "=x"})
		if err == nil || !strings.Contains(err.Error(), "mean PEMBA_"+meant+"?") {
			t.Errorf("%s: %v, want %s", name, err, meant)
		}
	}
	environ := []string{"PEMBA_KEYFILE=", "PEMBA_KEY_FILE=x"}
	for name := range strings.FieldsSeq("ENDPOINT TOKEN INSECURE CA CERT KEY PIPELINE_ID SECRET URL HTTP BINARY VERSION MODELER_KEY API_KEY " +
		"PORTAL_URL OPENFGA_URL CLIENT_ID GRPC_PORT TEST_KEY CHAOS_SEED BENCH_OPENFGA NO_SKIPS DOMAIN PUBLIC_KEY PEER_IP BACKUP_FILE") {
		environ = append(environ, "PEMBA_"+name+"=x")
	}
	for _, service := range []string{"", "PEERS_", "GRPC_", "METRICS_", "PORTAL_", "SMTP_", "BACKUP_", "DECISION_LOG_"} {
		for _, link := range []string{"PORT=tcp://192.0.2.1:1", "SERVICE_HOST=192.0.2.1", "SERVICE_PORT=1", "SERVICE_PORT_GRPC=1", "PORT_1_TCP=tcp://192.0.2.1:1", "PORT_1_TCP_ADDR=192.0.2.1"} {
			environ = append(environ, "PEMBA_"+service+link)
		}
	}
	if err := misspelledVariables(root, environ); err != nil {
		t.Error(err)
	}
}
