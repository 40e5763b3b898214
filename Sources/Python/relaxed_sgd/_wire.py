"""Turns data into bytes and back, for other processes and for files. Decoding runs no code.

The bytes are the length of a description, that description as JSON, and the memory of all
arrays in its order.
"""

from __future__ import annotations

import importlib
import json
import math
import os
import sys
from typing import Any, BinaryIO

import numpy as np

# The arrays that make up a sparse tensor of PyTorch, by its layout.
SPARSE = {
    "torch.sparse_coo": ("_indices", "_values"),
    **dict.fromkeys(
        ("torch.sparse_csr", "torch.sparse_bsr"),
        ("crow_indices", "col_indices", "values"),
    ),
    **dict.fromkeys(
        ("torch.sparse_csc", "torch.sparse_bsc"),
        ("ccol_indices", "row_indices", "values"),
    ),
}


def is_tensor(value: Any) -> bool:
    torch = sys.modules.get("torch")
    return torch is not None and isinstance(value, torch.Tensor)


def encoded(data: Any) -> bytes:
    """Encodes arrays, tensors, bytes, numbers, strings, None, tuples and dicts."""
    blocks: list[Any] = []

    def described(value: Any) -> Any:
        if isinstance(value, (np.ndarray, np.generic)):
            blocks.append(np.ascontiguousarray(value).reshape(-1).view(np.uint8))
            return [
                "array",
                value.dtype.str,
                described(value.shape),
                isinstance(value, np.generic),
            ]
        if isinstance(value, bytes):
            blocks.append(value)
            return ["bytes", len(value)]
        if value is None or isinstance(value, (int, float, str)):
            return value
        kind, *parts = _taken_apart(value)
        return [kind, *map(described, parts)]

    text = json.dumps(described(data)).encode()
    return b"".join([len(text).to_bytes(8, "little"), text, *blocks])


def _taken_apart(value: Any) -> tuple[Any, ...]:
    if isinstance(value, tuple):
        return "tuple", *value
    if isinstance(value, dict):
        return "dict", *value.items()
    if is_tensor(value) and (names := SPARSE.get(str(value.layout))):
        is_coalesced = len(names) == 2 and value.is_coalesced()
        return (
            "sparse",
            str(value.layout),
            value.shape,
            is_coalesced,
            *(getattr(value, n)() for n in names),
        )
    if is_tensor(value):
        flat = value.new_empty(value.numel()).copy_(value.detach().reshape(-1))
        return (
            "tensor",
            str(value.dtype),
            value.shape,
            flat.view(sys.modules["torch"].uint8).numpy(),
        )
    if hasattr(value, "tocoo"):
        own = value.tocoo()
        places = getattr(own, "coords", None) or (own.row, own.col)
        return (
            "scipy",
            value.format,
            "matrix" in type(value).__name__,
            own.shape,
            (own.data, places),
        )
    raise ValueError(
        f"found {type(value).__name__}, expected data that can travel to another process"
    )


def decoded(data: bytes) -> Any:
    """Decodes the result of `encoded`. Raises a ValueError if the bytes are damaged."""
    rest = memoryview(data)

    def take(count: int) -> memoryview:
        nonlocal rest
        if not 0 <= count <= len(rest):
            raise ValueError("the data are cut short")
        head, rest = rest[:count], rest[count:]
        return head

    def array(name: str, shape: tuple[int, ...], is_scalar: bool) -> Any:
        kind = np.dtype(name)
        found = (
            np.frombuffer(take(math.prod(shape) * kind.itemsize), kind)
            .reshape(shape)
            .copy()
        )
        return found[()] if is_scalar else found

    makers: dict[str, Any] = {
        "array": array,
        "bytes": lambda count: bytes(take(count)),
        "tuple": lambda *items: items,
        "dict": lambda *items: dict(items),
        "tensor": _tensor,
        "sparse": _sparse,
        "scipy": _scipy,
    }

    def made(node: Any) -> Any:
        return makers[node[0]](*map(made, node[1:])) if isinstance(node, list) else node

    try:
        return made(json.loads(bytes(take(int.from_bytes(take(8), "little")))))
    except (LookupError, TypeError, RuntimeError, AttributeError, SyntaxError) as error:
        raise ValueError(f"the data are damaged: {error}") from None


def texts_in(file: BinaryIO) -> list[str]:
    """Reads the strings of the next encoded tuple in a file, skipping its arrays."""
    length = min(
        int.from_bytes(file.read(8), "little"), os.fstat(file.fileno()).st_size
    )
    return [item for item in json.loads(file.read(length))[1:] if isinstance(item, str)]


def _tensor(kind: str, shape: tuple[int, ...], memory: Any) -> Any:
    import torch

    flat = (
        torch.from_numpy(memory) if memory.size else torch.empty(0, dtype=torch.uint8)
    )
    return flat.view(dtype=vars(torch)[kind.removeprefix("torch.")]).reshape(shape)


def _sparse(
    layout: str, shape: tuple[int, ...], is_coalesced: bool, *parts: Any
) -> Any:
    import torch

    if len(SPARSE[layout]) == 2:
        found = torch.sparse_coo_tensor(*parts, shape, check_invariants=True)
        return found.coalesce() if is_coalesced else found
    return torch.sparse_compressed_tensor(
        *parts,
        shape,
        layout=vars(torch)[layout.removeprefix("torch.")],
        check_invariants=True,
    )


def _scipy(form: str, is_matrix: bool, shape: tuple[int, ...], entries: Any) -> Any:
    sparse = importlib.import_module("scipy.sparse")
    return (sparse.coo_matrix if is_matrix else sparse.coo_array)(
        entries, shape
    ).asformat(form)
