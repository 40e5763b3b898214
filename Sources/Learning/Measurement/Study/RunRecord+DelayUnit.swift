// Defines how a run record says that its delays are not counted in updates.

extension AlgorithmFigure {
    /// The figure of an algorithm whose tau counts something other than updates. `unit` is a plural phrase.
    package static func delayUnit(_ unit: String) -> AlgorithmFigure { AlgorithmFigure("delayUnit", unit) }
}

extension RunRecord {
    /// What the run's tau counts, as a plural phrase. Nil if it counts updates.
    package var delayUnit: String? {
        figures["delayUnit"] ?? (staleness.perNeighbour == nil ? nil : "iterations of a neighbour")
    }
}
