"""The files of /sys and /proc that describe the simulated machine.

They also replace the files whose contents would differ from run to run.
"""

from dataclasses import dataclass
from pathlib import Path

from .build import cached

SYSTEM = "sys/devices/system"
NODE_KILOBYTES = 64 << 20


@dataclass(frozen=True)
class Shape:
    cores: int
    per_l3: int
    per_node: int
    per_socket: int

    @property
    def first_cpus_of_nodes(self) -> range:
        return range(0, self.cores, self.per_node)

    def group(self, cpu: int, size: int) -> str:
        """Returns the group of `size` CPUs that contains `cpu`, as in 8-15."""
        first = cpu // size * size
        return f"{first}-{min(first + size, self.cores) - 1}"

    def distance(self, cpu: int, other: int) -> int:
        if cpu // self.per_node == other // self.per_node:
            return 10
        return 12 if cpu // self.per_socket == other // self.per_socket else 32


def machine_files(shape: Shape) -> dict[str, str]:
    node_count = len(shape.first_cpus_of_nodes)
    cpus, nodes = f"0-{shape.cores - 1}", f"0-{node_count - 1}"
    kilobytes = NODE_KILOBYTES * node_count
    return {
        "proc/self/status": f"Cpus_allowed_list:\t{cpus}\nMems_allowed_list:\t{nodes}",
        "proc/self/cgroup": "",
        "proc/self/stat": "",
        "proc/mounts": "",
        "proc/loadavg": "0 0 0 1/1 1",
        "proc/meminfo": f"MemTotal: {kilobytes} kB\nMemAvailable: {kilobytes} kB",
        "proc/cpuinfo": "\n".join(
            f"processor\t: {cpu}\nmodel name\t: many-cores model\n"
            for cpu in range(shape.cores)
        ),
        f"{SYSTEM}/clocksource/clocksource0/available_clocksource": "tsc",
        f"{SYSTEM}/cpu/online": cpus,
        f"{SYSTEM}/cpu/present": cpus,
        f"{SYSTEM}/cpu/possible": cpus,
        f"{SYSTEM}/node/online": nodes,
        f"{SYSTEM}/node/possible": nodes,
        f"{SYSTEM}/node/has_memory": nodes,
    }


def cpu_files(shape: Shape, cpu: int) -> dict[str, str]:
    folder = f"{SYSTEM}/cpu/cpu{cpu}"
    return {
        f"{folder}/topology/core_id": str(cpu % shape.per_socket),
        f"{folder}/topology/physical_package_id": str(cpu // shape.per_socket),
        f"{folder}/topology/thread_siblings_list": str(cpu),
        f"{folder}/cache/index3/level": "3",
        f"{folder}/cache/index3/type": "Unified",
        f"{folder}/cache/index3/size": "32768K",
        f"{folder}/cache/index3/shared_cpu_list": shape.group(cpu, shape.per_l3),
    }


def node_files(shape: Shape, node: int) -> dict[str, str]:
    folder, cpu = f"{SYSTEM}/node/node{node}", node * shape.per_node
    distances = [shape.distance(cpu, other) for other in shape.first_cpus_of_nodes]
    return {
        f"{folder}/cpulist": shape.group(cpu, shape.per_node),
        f"{folder}/distance": " ".join(map(str, distances)),
        f"{folder}/meminfo": "".join(
            f"Node {node} {name}: {NODE_KILOBYTES} kB\n"
            for name in ("MemTotal", "MemFree")
        ),
    }


def described(shape: Shape) -> Path:
    """Returns a folder that contains `sys` and `proc` for this shape."""
    files = machine_files(shape)
    for cpu in range(shape.cores):
        files |= cpu_files(shape, cpu)
    for node in range(len(shape.first_cpus_of_nodes)):
        files |= node_files(shape, node)

    def write_into(root: Path) -> None:
        for path, text in files.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(f"{text}\n")

    return cached("machine", files, write_into)
