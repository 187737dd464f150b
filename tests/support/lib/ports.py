"""TCP ports that stay free for a test while its server is down, as in ports.h."""
import random
import socket

RESERVATIONS = []  # sockets, until the test ends


def reserve(port):
    """False: it is taken."""
    reservation = socket.socket(socket.AF_UNIX)
    try:
        reservation.bind(f"\0conure-port-{port}")
        with socket.socket() as one:
            one.bind(("127.0.0.1", port))
    except OSError:
        reservation.close()
        return False
    RESERVATIONS.append(reservation)
    return True


def free_port():
    with open("/proc/sys/net/ipv4/ip_local_port_range", encoding="ascii") as file:
        first = int(file.read().split()[0])
    while True:
        port = random.randrange(10000, first if first > 12000 else 32768)
        if reserve(port):
            return port


def free_ports(count):
    return [free_port() for _ in range(count)]


def free_address():
    return f"127.0.0.1:{free_port()}"


def port_of(address):
    return int(address.rsplit(":", 1)[1])
