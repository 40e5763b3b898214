// Tests what papers assume about the staleness tau: its distribution, and that successive delays are independent.

import Measurement
import Platform

extension StudyTable {
    private static let namesOfLaws: [DelayDistribution.Family: String] = [
        .negativeBinomial: "neg. bin.", .conwayMaxwellPoisson: "CMP",
    ]

    static let titleOfLaws = "Which law tau follows"

    /// A row for each configuration whose gradients were stale, with the distance of each law (a family of probability
    /// distributions) from the histogram of tau.
    init(lawsOf configs: [StudiedConfig]) {
        let stale = configs.filter { $0.hasStaleGradients && $0.runs.allSatisfy(\.staleness.countsTau) }
        let families = DelayDistribution.Family.allCases
        let fitsByRow = stale.map { config in
            let pooled = StalenessSummary(poolingHistogramsOf: config.runs.map(\.staleness))
            return DelayFitter(pooled.all, every: pooled.every).candidates(families)
        }
        let laws = families.enumerated().map { column, family in
            StudyColumn(header: Self.namesOfLaws[family] ?? family.rawValue) { config in
                let row = stale.firstIndex { $0.label == config.label && $0.workers == config.workers }
                guard let row else { return nil }
                let law = fitsByRow[row][column]
                let distance = Quantity.fixed(law.distance, decimals: 2)
                return law.fits ? distance : "(\(distance))"
            }
        }
        let meaning = "between the tau of an update and that of the same worker's next one; 0 if they are independent"
        let correlation = StudyColumn(header: "correlation", meaning: meaning) { config in
            Quantity.mean(ofSome: config.runs.map(\.staleness.successiveCorrelation)) {
                Quantity.fixed($0, decimals: 2)
            }
        }
        let legend =
            "Each law has its distance from the histogram: the share of its mass that would have to move. A law in "
            + "parentheses does not fit, because this distance is too large or its p99 is too far from the measured one. "
            + "CMP is Conway-Maxwell-Poisson."
        self.init(stale, laws + [correlation], remarks: [legend])
    }
}
