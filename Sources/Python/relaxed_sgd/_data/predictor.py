"""Keeps a model loaded in the library, and predicts with it."""

from __future__ import annotations

import contextlib
import ctypes
import os
import weakref
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import _library as c
from .. import _options
from .._keywords import respell
from .._notes import warn
from .arrays import without_files
from .files import path_for_predicting
from .model_file import ModelFile

# In the order of relaxed_form.
FORMS = "labels", "scores", "probabilities"


class Predictor:
    """A model in the library of one `process`. The child of a fork cannot use it."""

    def __init__(self, content: bytes) -> None:
        self.process = os.getpid()
        self._file = ModelFile.of(content).without_weights()
        self._handle = ctypes.c_uint64()
        library = c.library()
        weakref.finalize(self, library.relaxed_model_close, self._handle).atexit = False
        c.check(library.relaxed_model_open(content, len(content), self._handle))

    def predict(self, rows: Any, form: str, options: dict[str, Any]) -> NDArray[Any]:
        """Numbers as floats, and classes as their indices."""
        library, found = c.library(), c.CPredictions()
        with contextlib.ExitStack() as stack:
            path, folder = path_for_predicting(rows, self._file, options, stack)

            def shown(message: str) -> str:
                return respell(without_files(message, folder))

            words = _options.words("train", options) if options else []
            strings = c.c_strings([os.fsencode(word) for word in words])
            stack.callback(lambda: library.relaxed_predictions_close(found.handle))
            arguments = os.fsencode(path), FORMS.index(form), len(words), strings
            c.check(library.relaxed_predict(self._handle, *arguments, found), shown)
            shape = (found.rows, found.columns) if found.columns > 1 else (found.rows,)
            values = np.empty(shape, np.int64 if found.has_classes else np.float64)
            copy = library.relaxed_predictions_copy
            c.check(copy(found.handle, values.ctypes.data, values.size))
            if found.note_count:
                notes = c.text(library.relaxed_predictions_notes, found.handle)
                for note in shown(notes).splitlines():
                    warn(note)
        return values
