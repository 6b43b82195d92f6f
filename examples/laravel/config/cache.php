<?php

// The scheduler's locks are in the cache, so all droplets must share it.
return [
    'default' => 'database',
    'stores' => ['database' => ['driver' => 'database', 'table' => 'cache']],
];
