// Chooses the figures of the page, and their order.

import Measurement
import Platform

/// The sections of a page. A section is one figure, or one measure against several axes.
struct PageLayout {
    /// The sections above the table of runs, which show the main result. For `relaxed staleness` that is the staleness,
    /// and otherwise the loss. With several records, the first record that has runs decides.
    let answers: [[Figure]]
    /// The sections below the table of runs.
    let details: [[Figure]]

    /// The maximum number of heat maps of one kind on the page. A sweep can have hundreds.
    private static let mostMatrices = 4

    init(_ report: ReportFigures) {
        /// The figures of the sweep result `name`, each in its own section.
        func sweep(_ name: String, withMaps: Bool = false) -> [[Figure]] {
            report.results.filter { $0.name == name }.flatMap { result in
                (withMaps ? report.heatMaps(of: result).prefix(Self.mostMatrices) : []) + report.curves(of: result)
            }.map { [$0] }
        }
        func progress(_ measure: ProgressMeasure) -> [Figure] {
            let figures = report.progress(of: measure)
            // Runs on a modelled clock are compared by their time.
            let time = figures.filter { $0.name.hasSuffix(ProgressAxis.virtualSeconds.rawValue) && $0.hasAllCurves }
            return time + figures.filter { $0.name != time.first?.name }
        }
        let isStale = report.groups.compactMap { $0.mean(\.staleness.all.mean) }.contains { $0.mean > 0 }
        let hasWorkerCounts = report.swept.contains { $0.name == Setting.workers.name }
        let byWorkers = hasWorkerCounts ? [[report.stalenessByWorkers]] : []
        let byOthers = sweep("staleness").filter { $0[0].name != "staleness-by-\(Setting.workers.name)" }
        let ofStudy =
            [report.stalenessHistogram, report.speedUpToTarget] + report.excessLosses + [report.stalenessCost]
        let staleness = ofStudy.map { [$0] } + (isStale ? byWorkers + byOthers : []) + [[report.stalenessTail]]
        // Runs that stop at a target all end with about the same loss, so only their times differ.
        let stopsAtTarget = report.groups.contains { $0.runs.contains { $0.status == .targetReached } }
        let result = sweep(stopsAtTarget ? "seconds-to-target" : "loss", withMaps: true)
        let loss = result + [ProgressMeasure.loss, .accuracy, .r2].map(progress)
        let others = [progress(.gradientNorm)] + (stopsAtTarget ? [] : sweep("accuracy") + sweep("seconds-to-target"))
        let speed = sweep("updates-per-second")
        let surplusMatrices = report.delays.dropFirst(Self.mostMatrices).map(\.name)
        let training = report.training.filter { !surplusMatrices.contains($0.name) }.map { [$0] }

        /// Drops figures with too many curves to read. The heat maps and the table of a large sweep show the same
        /// results.
        func readable(_ sections: [[Figure]]) -> [[Figure]] {
            sections.map { $0.filter { !$0.isSinglePoint && (report.swept.count < 2 || !$0.isCrowded) } }
                .filter { !$0.isEmpty }
        }
        let isStudy = report.verb == "staleness"
        answers = readable(isStudy ? staleness : loss)
        details =
            readable(isStudy ? speed + loss + others + training : others + speed + staleness + training)
            + (report.ratios + report.benches + report.latencies).filter { !$0.isSinglePoint }.map { [$0] }
    }
}

extension Figure {
    fileprivate var hasAllCurves: Bool { curves.allSatisfy { !$0.points.isEmpty } }

    /// Whether the figure is too crowded to read: it has more than six rows of panels, or more curves than there are
    /// combinations of colour and dash pattern.
    fileprivate var isCrowded: Bool {
        let mostPanels = 6 * 3
        let mostCurves = 7 * 5
        return panels.count > mostPanels || (!hasSeparatePanels && Set(curves.map(\.label)).count > mostCurves)
    }
}
