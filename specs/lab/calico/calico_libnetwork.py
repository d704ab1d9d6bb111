"""Docker's network and address plugin, on the socket where Docker looks for plugins."""

import http.server
import json
import os
import signal
import socketserver
import sys

import ipam
import model
import program
from etcd import Etcd, Failed
from version import VERSION

SOCKET = "/run/docker/plugins/calico.sock"
HOST = os.environ.get("HOSTNAME", "")
# All containers share one MAC address, since only their own host sees it.
MAC = "ee:ee:ee:ee:ee:ee"
# The pool id for networks that name no pool: all pools.
ANY_POOL = "CalicoPoolIPv4"
NETWORKS = "libnetwork/v1/"


def main():
    print(f"calico-libnetwork {VERSION} (stand-in: IPv4 only)", flush=True)
    if "--version" in sys.argv:
        return
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    if os.path.exists(SOCKET):
        os.unlink(SOCKET)
    Server(SOCKET, Handler).serve_forever()


class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    daemon_threads = True
    request_queue_size = 64


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        args = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        call = CALLS.get(self.path)
        try:
            status, said = (200, call(Etcd(), args)) if call else (404, {"Err": f"no call {self.path}"})
        except (Failed, LookupError, ValueError) as failure:
            status, said = 500, {"Err": str(failure)}
        print(self.path, status, "" if status == 200 else said, flush=True)
        body = json.dumps(said if isinstance(said, dict) else {}).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/vnd.docker.plugins.v1.2+json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    # Each call is printed with its result instead.
    log_request = lambda *_: None  # noqa: E731


def create_network(etcd, args):
    etcd.put(NETWORKS + args["NetworkID"], args)
    model.write_profile(etcd.create, model.closed_profile(args["NetworkID"]))


def endpoint_of(args, addresses=()):
    """Returns the endpoint of a call. All have the same workload: Docker names the container only in Join."""
    return model.Endpoint(HOST, "libnetwork", "libnetwork", args["EndpointID"], [args["NetworkID"]], [*addresses], MAC)


def create_endpoint(etcd, args):
    address = (args["Interface"] or {}).get("Address")
    if not address:
        raise Failed("No address assigned for endpoint")
    endpoint_of(args, [address.partition("/")[0]]).put(etcd, model.own_address(etcd.tree()[0], HOST))
    return {"Interface": {"MacAddress": MAC}}


def join(etcd, args):
    wanted, (tree, _) = endpoint_of(args), etcd.tree()
    # Docker moves the interface into the container and renames it.
    inside, gateway = "tmp" + wanted.id[:11], model.own_address(tree, HOST)
    program.make_pair(wanted.interface, inside, "address", MAC)
    for endpoint in model.endpoints(tree, host=HOST, id=wanted.id):
        # Writing it again notifies the node, which can set the routes now that the interface exists.
        endpoint.put(etcd, gateway)
    routes = [{"Destination": f"{gateway}/32", "RouteType": 1, "NextHop": ""}]
    return {"InterfaceName": {"SrcName": inside, "DstPrefix": "cali"}, "Gateway": gateway, "StaticRoutes": routes}


def request_pool(etcd, args):
    wanted = args.get("Pool") or ANY_POOL
    networks_of(etcd.tree()[0], wanted)
    # Like Calico's own, a dummy gateway: Docker then requests no address for one.
    return {"PoolID": wanted, "Pool": "0.0.0.0/0", "Data": {"com.docker.network.gateway": "0.0.0.0/0"}}


def networks_of(tree, wanted):
    """Returns the networks of all pools, or only the requested one."""
    found = [network for network in model.pools(tree) if wanted in (ANY_POOL, str(network))]
    if not found and wanted != ANY_POOL:
        raise Failed(f"The requested subnet {wanted} must match the CIDR of a configured Calico IP Pool.")
    return found


def request_address(etcd, args):
    address, (tree, _) = args.get("Address"), etcd.tree()
    if address:
        ipam.reserve(etcd, tree, [model.address_of(address)], None)
    else:
        taken = ipam.take(etcd, tree, None if args["PoolID"] == ANY_POOL else networks_of(tree, args["PoolID"]), 1, None)
        if not taken:
            raise Failed("There are no available IP addresses in the configured Calico IP pools")
        address = taken[0]
    return {"Address": f"{address}/32", "Data": {}}


SPACES = {f"{kind}DefaultAddressSpace": f"Calico{kind}AddressSpace" for kind in ("Local", "Global")}
NOTHING = ("/IpamDriver.ReleasePool", "/NetworkDriver.DiscoverNew", "/NetworkDriver.DiscoverDelete")
CALLS = {
    "/Plugin.Activate": lambda *_: {"Implements": ["NetworkDriver", "IpamDriver"]},
    "/NetworkDriver.GetCapabilities": lambda *_: {"Scope": "global"},
    "/NetworkDriver.CreateNetwork": create_network,
    "/NetworkDriver.DeleteNetwork": lambda etcd, args: [etcd.remove(one + args["NetworkID"]) for one in (model.PROFILES, NETWORKS)],
    "/NetworkDriver.CreateEndpoint": create_endpoint,
    "/NetworkDriver.EndpointOperInfo": lambda *_: {"Value": {}},
    "/NetworkDriver.DeleteEndpoint": lambda etcd, args: etcd.remove(endpoint_of(args).key),
    "/NetworkDriver.Join": join,
    "/NetworkDriver.Leave": lambda _, args: program.remove_pair(endpoint_of(args).interface),
    "/IpamDriver.GetCapabilities": lambda *_: {"RequiresMACAddress": False},
    "/IpamDriver.GetDefaultAddressSpaces": lambda *_: SPACES,
    "/IpamDriver.RequestPool": request_pool,
    "/IpamDriver.RequestAddress": request_address,
    "/IpamDriver.ReleaseAddress": lambda etcd, args: ipam.release(etcd, [model.address_of(args["Address"])]),
} | {call: lambda *_: {} for call in NOTHING}
