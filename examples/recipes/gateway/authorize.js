const permissions = { GET: "view", HEAD: "view", POST: "edit", PUT: "edit", DELETE: "manage" };
const projectId = /^[a-z0-9_-]+$/;

// PHP reads ".method" as "_method", and some parsers split parameters at ";".
function overridesMethod(uri) {
  const decoded = uri.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
  return /[?&;][ +[]*[_.[]method\b/i.test(decoded);
}

async function authorize(r) {
  const user = r.variables.remote_user;
  const project = r.variables.checked_path.split("/")[2];
  let permission = permissions[r.variables.request_method];
  if (!user || !project || !permission) return r.return(403);
  if (!projectId.test(project)) return r.return(403);
  if (/[;\\]/.test(r.variables.checked_path)) return r.return(403);
  if (overridesMethod(r.variables.request_uri)) permission = "manage";
  const body = JSON.stringify({
    subject: { type: "user", id: user },
    action: { name: permission },
    resource: { type: "project", id: project },
  });
  try {
    const reply = await r.subrequest("/evaluation", { method: "POST", body });
    if (reply.status !== 200) throw new Error(`Pemba answered ${reply.status}`);
    r.return(JSON.parse(reply.responseText).decision === true ? 204 : 403);
  } catch (error) {
    r.error(`authorization failed: ${error}`);
    r.return(500);
  }
}

export default { authorize };
