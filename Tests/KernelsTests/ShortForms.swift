// Short forms that only these tests need.

import Kernels

extension MergeShares {
    /// The shares for merging one replica.
    ///
    /// - `replicas`: the number N of replicas.
    /// - `steps`: the sum of the step sizes of this replica's rows since its last merge.
    init(curvatures: UnsafePointer<UInt16>, replicas: Int, steps: Float) {
        self.init(curvatures: curvatures, replicas: replicas, steps: steps, measured: MeasuredCurvature())
    }
}
