// Marks the algorithms that are plain SGD with one worker.

/// An algorithm whose single worker makes the steps of plain SGD, because it only averages with itself.
protocol PlainWhenAlone: MessageAlgorithm {}
