// Short forms that only these tests need.

import Collectives
import SwitchModel

extension CompressedCollective {
    /// The number of ranks that N workers need: one more if there is a dedicated server.
    func ranks(workers: Int) -> Int { pattern?.ranks(workers: workers) ?? workers }
}

extension CompressedAverage {
    /// The predicted seconds until all ranks have finished one average, or with `isPush` one `reduceToServers`.
    ///
    /// The result is exact if the codec's messages have a fixed length. Otherwise it is an estimate from the mean
    /// length of this rank's messages so far. Before the first average it uses the largest possible length.
    func predictedSeconds(over cost: NetworkCost, isPush: Bool = false) -> Double {
        Timeline(running: programs(isPush: isPush), cost: cost, keepingPassages: false).programsEnd
    }
}
