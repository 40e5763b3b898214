// Finds how busy the cores of a run are. The thread that executes the run uses this code.

import Glibc
import Measurement
import Messaging
import Platform
import Training

extension PreparedRun {
    /// The share of the workers' cores that other programs take now; nil unless tau is measured on several real cores.
    ///
    /// Tau alone can hide such programs: workers that wait for a lock or for a host program's threads pause together.
    func loadOfOthers(on team: WorkerTeam) -> Double? {
        guard options.needsStaleness, workers > 1, !options.clock.kind.isVirtual, options.clock.processes == nil,
            team.placement.oversubscription <= 1
        else { return nil }
        let seconds = 0.02
        let before = clock()
        let lost = Double.mean(of: team.lostShares(seconds: seconds))
        // Idle threads of the host's libraries may spin, too, but they are no other program.
        let shareOfThisProcess = Double(clock() - before) / Double(CLOCKS_PER_SEC) / seconds / Double(team.count)
        return max(0, min(lost, 1 - shareOfThisProcess))
    }
}
